/** A reader plans, an operator applies exactly that plan, and outdated or keyless folders change nothing. */
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { applyCluster, planCluster } from '../../src/library.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { withSwarm } from '../../src/workspace/swarm-session.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { CrashSite } from '../crash/crash.ts';

const TIMEOUT = { timeout: 300_000 };
const SECRET = 'the-password-of-the-database';
const site = new CrashSite();
const copies = [];

afterAll(async () => {
  await site.end();
  for (const one of copies) one.remove();
}, 60_000);

const fileWith = (count, labels = '{}') => `cluster: default
driver: local
groups:
  mg: { role: manager, topology: 1/1, size: 512mb }
  web: { count: ${count}, size: 512mb, labels: ${labels} }
  spare: { count: 0, size: 512mb, files: { /tmp/db: { content: ${SECRET} } } }
`;
const declare = (folder, ...args) => writeFileSync(path.join(folder.folder, 'belt.cluster.yml'), fileWith(...args));
const belt = (folder, command) => folder.quick(command, site.env);
const machines = async () => (await belt(site, 'ls -q')).stdout.trim().split('\n');

async function planOf(folder) {
  const { code, stdout, stderr } = await belt(folder, 'plan --json');
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout);
}

function newFolder({ from = undefined } = {}) {
  const folder = new CrashSite();
  copies.push(folder);
  if (from) cpSync(path.join(from.folder, '.belt'), path.join(folder.folder, '.belt'), { recursive: true });
  return folder;
}

function workspaceOf({ folder }) {
  const ports = { cwd: folder, env: site.env, now: Date.now, signal: new AbortController().signal };
  return new Workspace(ports, SILENT, {}, 'test');
}

const reader = newFolder();

test("a reader's plan has the operator's digest, and apply runs it", TIMEOUT, async () => {
  declare(site, 1);
  expect(await belt(site, 'cluster config --trust --yes')).toMatchObject({ code: 0 });
  const first = await belt(site, 'apply --yes');
  expect(first.code, first.stderr).toBe(0);
  await belt(site, `certs operator review --role reader --out ${reader.folder}/.belt/default`);

  for (const folder of [site, reader]) declare(folder, 2);
  const plan = await planOf(reader);
  const own = await planOf(site);
  expect([plan.digest, plan.steps, plan.groups]).toEqual([own.digest, own.steps, own.groups]);
  expect((await belt(reader, 'plan')).stdout).toContain(`Digest: ${plan.digest}\n`);
  expect(await planCluster({ folder: reader.folder, env: site.env })).toMatchObject({ digest: plan.digest });
  expect((await belt(reader, 'apply --yes')).stderr).toContain('cannot apply');

  for (let run = 0; run < 2; run += 1)
    expect(await belt(site, `apply --yes --expect ${plan.digest}`)).toMatchObject({ code: 0 });
  expect(await machines()).toEqual(['mg1', 'web1', 'web2']);

  // The reader has never seen web2.
  for (const folder of [site, reader]) declare(folder, 1, '{ tier: front }');
  const smaller = await planOf(reader);
  expect(smaller.steps).toContainEqual(expect.objectContaining({ do: 'destroy', on: ['web2'] }));
  expect(smaller.digest).toBe((await planOf(site)).digest);
});

test('a plan is refused after the file or the cluster has changed', TIMEOUT, async () => {
  declare(site, 2, '{ tier: front }');
  const { digest } = await planOf(site);
  declare(site, 2, '{ tier: back }');
  expect(await belt(site, `apply --yes --expect ${digest}`)).toMatchObject({ code: 5 });

  declare(site, 2, '{ tier: front }');
  expect(await belt(site, 'create 512mb web3')).toMatchObject({ code: 0 });
  expect(await belt(site, `apply --yes --expect ${digest}`)).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('The cluster has changed'),
  });
  expect(await machines()).toContain('web3');
  expect(await belt(site, 'rm web3 --yes')).toMatchObject({ code: 0 });
});

test('a later round leaves a machine alone that appeared after the plan', TIMEOUT, async () => {
  declare(site, 3);
  const { digest } = await planOf(site);
  const createStray = async () => {
    const ws = workspaceOf(site);
    const { region, size: type } = ws.cluster().state.machines.web1;
    const stray = { name: 'web4', region, zone: null };
    const order = { ...ws.cluster().tag, id: 'a'.repeat(32), machines: [stray], tags: {}, type, memoryMb: 512 };
    const rest = { image: null, sshPublicKeys: [], userData: null, spot: false };
    await Array.fromAsync((await ws.driver('local')).create({ ...order, ...rest }, ws.signal));
  };
  const during = async ({ code }, action) => {
    if (code === 'create') await createStray();
    return action(() => undefined);
  };
  const place = { folder: site.folder, env: site.env, listener: { ask: async () => true, during } };

  await expect(applyCluster(place, { expect: digest })).rejects.toMatchObject({
    code: 'refused',
    message: expect.stringMatching(/did not have: .*web4/),
  });
  expect(await machines()).toContain('web4');
  expect(await belt(site, 'rm web3 web4 --yes')).toMatchObject({ code: 0 });
});

test('an earlier version of the file requires --revert', TIMEOUT, async () => {
  const old = newFolder({ from: site });
  declare(old, 1);
  declare(site, 2, '{ tier: new }');
  expect(await belt(site, 'apply --yes')).toMatchObject({ code: 0 });

  for (const command of ['apply --yes', 'group scale spare=1 --yes'])
    expect(await belt(old, command)).toMatchObject({ code: 5, stderr: expect.stringContaining('--revert') });
  expect(await machines()).toEqual(['mg1', 'web1', 'web2']);
  expect(await belt(old, 'apply --yes --revert')).toMatchObject({ code: 0 });
  expect(await machines()).toEqual(['mg1', 'web1']);
});

test.for(['ssh_key', 'ca.key'])('a folder without %s stores nothing', TIMEOUT, async (key) => {
  const keyless = newFolder({ from: site });
  rmSync(path.join(keyless.folder, '.belt/default', key));
  declare(keyless, 5);
  const before = await belt(site, 'group ls --json');

  const { code, stderr } = await belt(keyless, 'apply --yes');
  expect([code === 0, stderr]).toEqual([false, expect.stringContaining(`${key} is missing`)]);
  expect((await belt(site, 'group ls --json')).stdout).toBe(before.stdout);
  expect(await machines()).toEqual(['mg1', 'web1']);
});

test("a reader gets neither a group's files nor other records", TIMEOUT, async () => {
  const read = (folder, name) => {
    const ws = workspaceOf(folder);
    return withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster('notes.read', { name }));
  };

  expect((await read(site, 'groups')).text).toContain(SECRET);
  expect((await read(reader, 'groups')).text).not.toContain(SECRET);
  await expect(read(reader, 'site-certificates')).rejects.toMatchObject({ code: 'forbidden' });
});
