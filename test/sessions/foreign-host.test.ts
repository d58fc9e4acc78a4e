/** Hosts that have another cluster's identity: the hints, what `--reset` lists, and when it asks. */
import { cpSync, existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { createDriver } from '../../drivers/local/driver.ts';
import { CrashSite } from '../crash/crash.ts';

const other = new CrashSite();
const site = new CrashSite();

/** A path on a machine of the `local` driver. */
function on(owner, name, file) {
  const records = globSync(path.join(owner.env.BELT_LOCAL_HOME, '**/machine.json'));
  const record = records.find((one) => JSON.parse(readFileSync(one, 'utf8')).name === name);
  return path.join(path.dirname(record), 'root', file);
}

function plant(from, to, files) {
  for (const file of files) cpSync(on(other, from, file), on(site, to, file), { recursive: true });
}

/** `belt start` would wait for an agent of its own cluster. */
function power(name, action) {
  const driver = createDriver({ home: site.env.BELT_LOCAL_HOME, ssh_port: 2222 });
  return driver.power([path.basename(on(site, name, '..'))], action, new AbortController().signal);
}

const belt = (command) => site.belt(command.split(' '));
const IDENTITY = ['etc/belt/agent.json', 'var/lib/belt/pki', 'var/lib/belt/node.json'];

beforeAll(async () => {
  await Promise.all([other.done('create 512mb mg1 web1 a1'), site.done('create 512mb a[1:3]')]);
  await other.done('swarm init mg1');
  await other.done('swarm join mg1 web1');
  await other.done('bootstrap a1');
  plant('mg1', 'a1', [...IDENTITY, 'var/lib/belt/raft']);
  plant('web1', 'a2', IDENTITY);
  plant('web1', 'a3', IDENTITY);
}, 120_000);
afterAll(() => Promise.all([site.end(), other.end()]));

test('hosts of another cluster lead to the adoption of its manager', { timeout: 120_000 }, async () => {
  for (const command of ['bootstrap a1', 'bootstrap a[1:2]', 'swarm form 2/1 a[1:2]'])
    expect((await belt(command)).stderr, command).toMatch(/^next: belt swarm adopt [\w.-]+@127\./m);
});

test('a reset lists what it erases, and asks only about a manager', { timeout: 120_000 }, async () => {
  const worker = await belt('bootstrap --reset a2');
  expect(worker).toMatchObject({ code: 0, stderr: expect.stringMatching(/Resetting a2 erases .*stops its tasks/) });

  const listed = expect.stringMatching(/Resetting a1 erases .*the Swarm state/);
  expect(await belt('bootstrap --reset a1 --dry-run')).toMatchObject({ code: 0, stderr: listed });
  const declined = await belt('bootstrap --reset a1');
  expect(declined).toMatchObject({ stderr: expect.stringContaining('--yes') });
  expect(declined.code).not.toBe(0);
  expect(existsSync(on(site, 'a1', 'var/lib/belt/raft'))).toBe(true);

  expect(await belt('bootstrap --reset a1 --yes')).toMatchObject({ code: 0, stderr: listed });
  expect(existsSync(on(site, 'a1', 'var/lib/belt/raft'))).toBe(false);
});

test('the hints of a folder whose only manager was taken over form no loop', { timeout: 120_000 }, async () => {
  await site.done('swarm init a1');
  await site.done('swarm join a1 a2');
  await power('a1', 'kill');
  for (const file of ['raft', 'node.json']) rmSync(on(site, 'a1', `var/lib/belt/${file}`), { recursive: true });
  plant('a1', 'a1', ['var/lib/belt/pki']);
  const config = on(site, 'a1', 'etc/belt/agent.json');
  const { clusterId } = JSON.parse(readFileSync(on(other, 'a1', 'etc/belt/agent.json'), 'utf8'));
  writeFileSync(config, JSON.stringify({ ...JSON.parse(readFileSync(config, 'utf8')), clusterId }, null, 1));
  await power('a1', 'start');
  await expect.poll(async () => (await belt('swarm status')).stderr, { timeout: 60_000 }).toContain('another cluster');

  for (const command of ['swarm status', 'certs renew a1'])
    expect((await belt(command)).stderr, command).toContain('next: belt bootstrap --reset a1\n');
  await site.done('bootstrap --reset a1 --yes');
  expect((await belt('swarm status')).stderr).toContain('next: belt recover');
});

test('the reset of a lost swarm checks the new manager, lists the nodes and asks', { timeout: 120_000 }, async () => {
  expect((await belt('swarm init --reset --yes a3')).stderr).toContain('a3 belongs to another cluster');
  expect((await belt('swarm form --reset 1/1 a1')).stderr).toMatch(/old swarm on a2,[\s\S]*--yes/);
  expect(existsSync(on(site, 'a2', 'var/lib/belt/node.json'))).toBe(true);

  await site.done('swarm init --reset --yes a1');
  expect(existsSync(on(site, 'a2', 'var/lib/belt/node.json'))).toBe(false);
});
