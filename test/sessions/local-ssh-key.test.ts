/** Keys that are taken away no longer log in. Each result is a real login. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { connectSsh } from '../../src/ssh/client.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { CrashSite, MAIN } from '../crash/crash.ts';

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

const site = new CrashSite();
const [alice, bob, carol, stranger] = ['alice', 'bob', 'carol', 'stranger'].map((name) => generateSshKeyPair(name));
const read = (file) => readFileSync(`${site.folder}/.belt/default/${file}`, 'utf8');
const clusterKey = () => ({ privateKey: read('ssh_key') });

function declare(...keys) {
  const groups = "groups:\n  managers: { role: manager, topology: 1/1, size: 1gb, names: 'mg[0:9]' }\n";
  const listed = keys.length === 0 ? '' : `ssh_keys: ${JSON.stringify(keys.map(({ publicKey }) => publicKey))}\n`;
  writeFileSync(`${site.folder}/belt.cluster.yml`, `driver: local\n${listed}${groups}`);
}

async function belt(command, exit = 0) {
  const { code, stdout, stderr } = await site.belt(Array.isArray(command) ? command : command.split(' '));
  expect(code, `belt ${command}\n${stdout}${stderr}`).toBe(exit);
  return stdout + stderr;
}

/** The machines on which the key logs in. */
async function opens({ privateKey }) {
  const names = [];
  for (const { name, publicIpv4: host, sshPort: port, sshUser: user } of Object.values(
    JSON.parse(read('state.json')).body.machines,
  )) {
    const connection = await connectSsh({ host, port, user, privateKey, hostKey: 'first-sight' }).catch((error) =>
      ['ssh_auth', 'unreachable'].includes(error.code) ? null : Promise.reject(error),
    );
    if (connection !== null) names.push(name);
    await connection?.close();
  }
  return names.toSorted();
}

async function holders(status) {
  const { stdout } = await site.belt(['access', '--json']);
  return JSON.parse(stdout).holders.filter((holder) => holder.status === status);
}

const ALL = ['mg0', 'spare'];

beforeAll(async () => {
  declare(alice);
  await belt('apply --yes');
  await belt('create 512mb spare');
  await belt(['exec', 'spare', '--', `echo ${stranger.publicKey} >>.ssh/authorized_keys`]);
});
afterAll(() => site.end());

test('apply replaces a key of ssh_keys on existing machines, and keeps a foreign one', async () => {
  declare(bob);
  expect(await belt('plan --detailed-exitcode', 6)).toMatch(
    /mg0,spare: add the SSH key.*mg0,spare: remove the SSH key/s,
  );
  expect(await opens(alice)).toEqual(ALL);

  await belt('apply --yes');

  expect([await opens(alice), await opens(bob), await opens(stranger)]).toEqual([[], ALL, ['spare']]);
  await belt('plan --detailed-exitcode');
  expect(JSON.parse(await belt('swarm journal --json'))).toContainEqual(
    expect.objectContaining({
      by: expect.stringMatching(/^operator \S/),
      why: expect.stringMatching(/^ssh_keys: .* alice"] -> .* bob"]$/),
    }),
  );
});

test('a machine that was off keeps apply from succeeding until it has dropped the key', async () => {
  await belt('stop spare --yes');
  declare();
  expect(await belt('apply --yes', 3)).toContain('spare');
  expect(await opens(bob)).toEqual([]);

  await belt('start spare');
  await belt('apply --yes');
  expect([await opens(bob), await opens(clusterKey())]).toEqual([[], ALL]);
});

test("cluster update changes the keys at once, and never removes the cluster's own", async () => {
  await belt(['cluster', 'update', `ssh_keys=${JSON.stringify([carol.publicKey, read('ssh_key.pub').trim()])}`]);
  expect(await opens(carol)).toEqual(ALL);

  await belt('cluster update ssh_keys=');
  expect([await opens(carol), await opens(clusterKey())]).toEqual([[], ALL]);
});

test('rotations lock out the running machines while one is off, and belt can still log in there', async () => {
  const keys = [clusterKey()];
  await belt('stop spare --yes');
  for (let round = 0; round < 2; round += 1) {
    expect(await belt('ssh-key rotate', 3)).toContain('previous key from spare');
    keys.push(clusterKey());
  }

  await belt('start spare');
  expect(await Promise.all(keys.map(opens))).toEqual([['spare'], [], ['mg0']]);
  await belt('exec spare -- true');

  expect(await holders('withdrawn')).toMatchObject([{ way: 'ssh-key', rights: 'root on spare' }]);

  expect(await belt('access finish --yes')).not.toContain('may still be booting');
  expect(await Promise.all([...keys, stranger].map(opens))).toEqual([[], [], ALL, ['spare']]);
  expect(await holders('withdrawn')).toEqual([]);
});

test('the printed command removes a foreign key', async () => {
  const [{ who, rights, command }] = await holders('foreign');
  expect([who, rights]).toEqual(['"stranger"', 'root on spare']);

  const belt = `belt() { '${process.execPath}' '${MAIN}' "$@"; }`;
  execFileSync('sh', ['-c', `${belt}; ${command}`], { cwd: site.folder, env: site.env });
  expect([await opens(stranger), await opens(clusterKey())]).toEqual([[], ALL]);
});

test('the journal has the rotations and a new certificate', async () => {
  await belt('certs operator dora --out dora');
  const journal = await belt('swarm journal -n 100');
  expect(journal).toMatch(/setting .*retired-ssh-keys: added [0-9a-f]{16}/);
  expect(journal).toMatch(/certificate .*issue the certificate [0-9a-f]+ to dora/);
});
