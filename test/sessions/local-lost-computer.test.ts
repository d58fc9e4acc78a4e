/** `belt swarm adopt` recreates a lost folder from a real manager, and the printed steps lock the old one out. */
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { isWrapped } from '../../src/certs/wrapped-key.ts';
import { ownRecipient } from '../../src/operations/keys/own-identity.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { CrashSite } from '../crash/crash.ts';
import { run, setting, tokenFor, workspaceIn } from './folders.ts';

const old = new CrashSite();
const fresh = new CrashSite(old);
const colleague = new CrashSite(old);
const personal = generateSshKeyPair('owner');
const PASSPHRASE = { BELT_CA_PASSPHRASE: 'correct horse' };
const logins = {};

const fileIn = (site, name) => `${site.folder}/.belt/default/${name}`;
const adopt = (name, flags = '--yes') => `swarm adopt ${logins[name]} ${flags}`;
const admitOwner = (name) => old.belt(['exec', name, '--', `echo ${personal.publicKey} >>.ssh/authorized_keys`]);
const lostKeyProblem = async () =>
  JSON.parse((await fresh.quick('swarm status --json')).stdout).problems.find(({ id }) => id === 'backup/lost-key');

beforeAll(async () => {
  await run(old, 'create 512mb mg0 w1');
  await old.done('swarm init mg0');
  await old.done('swarm join mg0 w1');
  await run(old, 'certs rotate --yes');
  await run(old, 'cluster update region=moon');
  await run(old, `backup create --to ${old.folder}/safe --yes`);

  const recipient = await ownRecipient(workspaceIn(colleague));
  await run(old, `cluster export ${colleague.folder}/export.age --name bob --to ${recipient} --yes`);
  await run(colleague, 'cluster import export.age');

  mkdirSync(`${old.folder}/.ssh`);
  writeFileSync(`${old.folder}/.ssh/id_ed25519`, personal.privateKey, { mode: 0o600 });
  for (const { name, sshUser, publicIpv4, sshPort } of Object.values(workspaceIn(old).cluster().state.machines))
    logins[name] = `${sshUser}@${publicIpv4}:${sshPort}`;
});

afterAll(async () => {
  await (existsSync(fileIn(fresh, 'ca.key')) ? fresh : old).quick('cluster rm default --yes --force', PASSPHRASE);
  for (const site of [fresh, colleague, old]) site.remove();
});

test('errors about a missing folder or key name both ways back', async () => {
  for (const [site, command] of [
    [fresh, 'swarm status'],
    [fresh, '--cluster shop swarm nodes'],
    [fresh, 'backup ls'],
    [colleague, 'certs operator carol'],
    [colleague, 'exec mg0 -- true'],
  ])
    expect((await site.quick(command)).stderr, command).toMatch(/swarm adopt USER@MANAGER.*restore --folder-only/s);
});

test('a token, a dry run, another name and an unconfirmed command get no folder', async () => {
  expect((await fresh.quick(adopt('mg0'), { BELT_TOKEN: tokenFor(old) })).stderr).toContain('rejected');
  await admitOwner('mg0');

  const { stdout } = await run(fresh, adopt('mg0', '--dry-run --json'));
  expect(JSON.parse(stdout).steps).toMatchObject([{ do: 'copy' }, { do: 'setup', on: ['mg0', 'w1'] }]);
  expect(await fresh.quick(adopt('mg0', '--json'))).toMatchObject({ code: 5 });
  expect(await fresh.quick(adopt('mg0', '--yes --cluster shop'))).toMatchObject({ code: 5 });
  expect(existsSync(`${fresh.folder}/.belt`)).toBe(false);
});

test('recreates the folder, and a rerun reaches the machine that had no login', async () => {
  const partial = await fresh.quick(adopt('mg0'), PASSPHRASE);
  expect(partial.stderr).toMatch(/lack its SSH key:\s+w1/);
  expect(partial.stdout).toContain('Start w1');
  const key = readFileSync(fileIn(fresh, 'ssh_key'), 'utf8');

  await admitOwner('w1');
  const { stdout } = await run(fresh, adopt('mg0', '--yes --json'), PASSPHRASE);
  expect(stdout).toMatch(/belt access lock-out/);
  expect(stdout).not.toContain('PRIVATE KEY');
  expect(readFileSync(fileIn(fresh, 'ssh_key'), 'utf8')).toBe(key);
  expect(isWrapped(readFileSync(fileIn(fresh, 'ca.key'), 'utf8'))).toBe(true);

  expect(await setting(fresh, 'region')).toBe('moon');
  expect((await run(fresh, 'swarm journal')).stdout).toContain('swarm adopt');
  for (const site of [fresh, old]) await run(site, 'exec mg0 w1 -- true');
  await run(colleague, 'swarm nodes');
});

test('root on a worker gets nothing', async () => {
  expect(await colleague.quick(adopt('w1'))).toMatchObject({
    code: 5,
    stderr: expect.stringMatching(/is a worker.*next: belt swarm adopt --help/s),
  });
  expect(existsSync(fileIn(colleague, 'ca.key'))).toBe(false);
});

test('the lost backup key is critical until it is supplied or replaced', async () => {
  expect(await lostKeyProblem()).toMatchObject({ severity: 'critical' });
  copyFileSync(fileIn(old, 'backup.key'), fileIn(fresh, 'backup.key'));
  expect(await lostKeyProblem()).toBeUndefined();

  rmSync(fileIn(fresh, 'backup.key'));
  expect(await lostKeyProblem()).toBeDefined();
  await run(fresh, 'backup create --to safe --new-key --yes', PASSPHRASE);
  expect(await lostKeyProblem()).toBeUndefined();
});

test("the rotations refuse the old SSH key and the old CA, and keep the owner's own key", async () => {
  await run(fresh, 'ssh-key rotate --yes', PASSPHRASE);
  await run(fresh, 'certs rotate --yes', PASSPHRASE);

  const { stdout } = await run(fresh, 'exec mg0 w1 -- cat .ssh/authorized_keys');
  expect(stdout).not.toContain(readFileSync(fileIn(old, 'ssh_key.pub'), 'utf8').split(' ')[1]);
  expect(stdout).toContain(personal.publicKey);
  expect((await old.quick('swarm nodes')).code).not.toBe(0);
});

test("completes a colleague's outdated folder", async () => {
  await run(colleague, adopt('mg0'));
  await run(colleague, 'exec mg0 w1 -- true');
  expect((await run(colleague, 'swarm journal')).stdout).toContain('bob');
});
