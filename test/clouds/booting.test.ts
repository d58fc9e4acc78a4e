/** Commands that follow a create use the addresses that the cloud assigned after the create call returned. */
import { existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';

import { startDigitalOcean } from '../fakes/digitalocean/service.ts';
import { digitalOceanLine } from './cloud-lines.ts';

const ADDRESS = '127.9.3.2';
const GROUPS = "groups:\n  managers: { role: manager, topology: 1/1, size: 1gb, names: 'mg[0:3]' }\n";

async function slowCloud(more = {}) {
  const addresses = () => ({ private: '127.9.4.2', public: ADDRESS });
  const fake = await startDigitalOcean({ token: 'right', bootMs: 2_000, addresses, ...more });
  const cli = digitalOceanLine(fake);
  onTestFinished(() => (cli.remove(), fake.close()));
  return { line: cli, fake };
}

/** Runs a command until it has recorded the address of mg0. Nothing listens there, so it is interrupted then. */
async function untilRecorded(cli, ...words) {
  const { child, ended } = cli.start(...words);
  const recorded = () =>
    existsSync(path.join(cli.folder, '.belt/default/state.json')) && cli.state('default').machines.mg0?.publicIpv4;
  await vi.waitUntil(() => recorded() || child.exitCode !== null, { timeout: 50_000, interval: 100 });
  child.kill('SIGINT');
  expect((await ended).stderr).not.toContain('no IP address');
  expect(recorded()).toBe(ADDRESS);
}

test('apply forms the swarm at the address that arrived during boot', async () => {
  const { line: cli } = await slowCloud();
  writeFileSync(path.join(cli.folder, 'belt.cluster.yml'), GROUPS);
  await untilRecorded(cli, 'apply', '--yes');
}, 60_000);

test.each(['swarm form 1/1 mg0', 'swarm init mg0', 'bootstrap mg0'])(
  '%s waits for a machine created with --no-wait',
  async (command) => {
    const { line: cli } = await slowCloud();
    expect((await cli.belt('create', '1gb', 'mg0', '--no-wait')).exit).toBe(0);
    await untilRecorded(cli, ...command.split(' '));
  },
  60_000,
);

test('apply does not create a machine again that is not listed yet', async () => {
  const { line: cli, fake } = await slowCloud({ tagLagMs: 4_000 });
  writeFileSync(path.join(cli.folder, 'belt.cluster.yml'), GROUPS);
  await untilRecorded(cli, 'apply', '--yes');
  expect(fake.account.droplets.size).toBe(1);
}, 60_000);

test('doctor keeps the record and the firewall of a machine that is not listed yet', async () => {
  const { line: cli, fake } = await slowCloud({ tagLagMs: 60_000 });
  await cli.belt('create', '1gb', 'mg0', '--no-wait');
  expect((await cli.belt('doctor', '--remove', '--yes')).exit).toBe(0);
  expect([Object.keys(cli.state('default').machines), fake.account.firewalls.size]).toEqual([['mg0'], 1]);
}, 60_000);
