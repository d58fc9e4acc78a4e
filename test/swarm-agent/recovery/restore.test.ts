/** A backup taken from a manager, and a cluster that goes on from it when no manager is left. */
import { afterEach, beforeEach, expect, test } from 'vitest';

import { exportKey } from '../../../src/certs/authority.ts';
import { packBackup, unpackBackup } from '../../../src/swarm-agent/protocol/backup.ts';
import type { Backup } from '../../../src/schemas/backup-state.ts';
import { writeText } from '../../../src/swarm-agent/identity/files.ts';
import { EngineWorld } from '../../fakes/engine-swarm.ts';
import { Harness, leaderOf, until, type TestMachine } from '../node/harness.ts';

let harness: Harness;
beforeEach(() => {
  harness = new Harness();
});
afterEach(() => harness.close());

const backUp = async (from: TestMachine): Promise<Backup> =>
  unpackBackup((await harness.client.call(from.endpoint, 'node.backup', {})).backup);
/** As `backup restore` does: the CA's key over SSH, then the call. */
async function restore(on: TestMachine, backup: Backup, epoch = 1000): Promise<{ id: string; already: boolean }> {
  writeText(on.files.paths.caKey, exportKey(harness.ca));
  return harness.client.call(on.endpoint, 'node.restore', { backup: await packBackup(backup), epoch });
}

test('a backup holds nodes and certificates, and no secret', async () => {
  const {
    managers: [mg0],
  } = await harness.cluster(1, 1);
  const backup = await backUp(mg0!);
  expect(backup.nodes.map(({ name, role }) => [name, role])).toEqual([
    ['mg0', 'manager'],
    ['node0', 'worker'],
  ]);
  const tokens = [await harness.token('worker', mg0!), await harness.token('manager', mg0!)].map(
    (token) => token.split('-').at(-1)!,
  );
  const text = JSON.stringify(backup);
  for (const secret of [mg0!.files.sealKey()!, ...tokens]) expect(text).not.toContain(secret);
  expect(text).not.toMatch(/PRIVATE KEY|"1\.[0-9a-f]{16}\./);
});

test('when all managers are gone one machine goes on: workers keep identity and labels, the lost are believed no more', async () => {
  const {
    managers,
    workers: [node0, node1],
  } = await harness.cluster(3, 2);
  await harness.client.cluster([managers[0]!.endpoint], 'nodes.label', { node: 'node0', set: { disk: 'ssd' } });
  await harness.client.cluster([managers[0]!.endpoint], 'nodes.availability', { node: 'node1', availability: 'drain' });
  const before = await harness.nodes(managers[0]!);
  const backup = await backUp(leaderOf(managers)!);
  await harness.stop(...managers);

  const mg9 = await harness.machine('mg9');
  expect(await restore(mg9, backup)).toMatchObject({ already: false });
  expect(await restore(mg9, backup)).toMatchObject({ already: true });
  for (const worker of [node0!, node1!])
    await harness.client.call(worker.endpoint, 'node.rejoin', { managers: [mg9.endpoint.address] });
  await until(async () => (await harness.nodes(mg9)).every(({ status }) => status === 'ready'), 'all are ready');
  const after = await harness.nodes(mg9);
  expect(after.map(({ name, role, labels, availability }) => [name, role, labels, availability])).toEqual([
    ['mg9', 'manager', {}, 'active'],
    ['node0', 'worker', { disk: 'ssd' }, 'active'],
    ['node1', 'worker', {}, 'drain'],
  ]);
  expect(after.find(({ name }) => name === 'node0')!.id).toBe(before.find(({ name }) => name === 'node0')!.id);

  const joiner = await harness.machine('node2');
  await harness.join(joiner, 'worker', mg9);
  const { key, cert } = managers[0]!.files.credentials();
  await expect(harness.clientWith(key, cert).cluster([mg9.endpoint], 'cluster.nodes', {})).rejects.toThrow(
    /is revoked/,
  );
});

test('a worker stays with its running leader, unless it is forced', async () => {
  const { managers, workers } = await harness.cluster(1, 1);
  const mg9 = await harness.machine('mg9');
  const { id } = await restore(mg9, await backUp(managers[0]));
  const call = (name, params) => harness.client.call(workers[0].endpoint, name, params);
  const refusal = { code: 'refused', message: expect.stringContaining('whose leader is mg0') };

  await expect(call('node.rejoin', { managers: [mg9.endpoint.address] })).rejects.toMatchObject(refusal);
  await expect(call('node.leave', { ifLeaderLost: true })).rejects.toMatchObject(refusal);
  expect(workers[0].agent.managers().map(({ name }) => name)).toEqual(['mg0']);

  await call('node.rejoin', { managers: [mg9.endpoint.address], force: true });
  await until(() => workers[0].agent.session.current()?.manager === id, 'a session with mg9');
});

test('who was shut out after the backup stays out, and a worker removed since does not come back', async () => {
  const { managers, workers } = await harness.cluster(1, 2);
  const [mg0, node0] = [managers[0]!, workers[0]!];
  const bob = harness.credentials('operator', 'bob');
  await harness.client.cluster([mg0.endpoint], 'certs.record', { certificate: bob.cert });
  const backup = await backUp(mg0);
  await harness.client.cluster([mg0.endpoint], 'certs.revoke', { which: 'operator:bob' });
  await harness.client.cluster([mg0.endpoint], 'nodes.remove', { node: 'node0', force: true });
  const { signed } = await harness.client.cluster([mg0.endpoint], 'certs.list', { revoked: true });
  await harness.stop(mg0);

  const mg9 = await harness.machine('mg9');
  // As every operator's belt does at its first word to a bare machine.
  await harness.client.call(mg9.endpoint, 'node.revoked', signed!);
  await restore(mg9, backup);
  expect((await harness.nodes(mg9)).map(({ name }) => name)).toEqual(['mg9', 'node1']);
  const after = await harness.client.cluster([mg9.endpoint], 'certs.list', { revoked: true });
  expect(after.certificates.map(({ serial }) => serial)).toContain(bob.serial);
  // A manager that comes later has it from the cluster alone.
  const mg8 = await harness.machine('mg8');
  await harness.join(mg8, 'manager', mg9);
  await expect(harness.clientWith(bob.key, bob.cert).cluster([mg8.endpoint], 'cluster.nodes', {})).rejects.toThrow(
    /is revoked/,
  );
  await expect(
    harness.client.call(node0.endpoint, 'node.rejoin', { managers: [mg9.endpoint.address] }),
  ).rejects.toThrow();
});

test('a swarm of Docker’s that is formed anew takes the addresses that were chosen for the last', async () => {
  const [mg0, mg9] = [await harness.machine('mg0'), await harness.machine('mg9')];
  writeText(mg0.files.paths.caKey, exportKey(harness.ca));
  await harness.client.call(mg0.endpoint, 'node.init', { pools: ['10.16.0.0/12'] });
  await restore(mg9, await backUp(mg0));
  expect(await backUp(mg9)).toMatchObject({ pools: ['10.16.0.0/12'] });
});

test('a machine that is a node, a manager of another making, and another cluster’s backup are refused', async () => {
  const {
    managers: [mg0],
    workers: [node0],
  } = await harness.cluster(1, 1);
  const backup = await backUp(mg0!);
  await expect(restore(node0!, backup)).rejects.toMatchObject({
    code: 'refused',
    message: expect.stringContaining('node0 is already a worker') as string,
  });
  await expect(restore(mg0!, backup)).rejects.toMatchObject({
    code: 'refused',
    message: expect.stringContaining('mg0 is already a manager of the cluster and was not restored') as string,
  });
  const mg9 = await harness.machine('mg9');
  await expect(restore(mg9, { ...backup, clusterId: 'f'.repeat(32) })).rejects.toMatchObject({
    code: 'refused',
    message: expect.stringContaining('The backup is from cluster test') as string,
  });
  await expect(
    harness.client.call(mg9.endpoint, 'node.restore', { backup: 'bm90IHppcHBlZA==', epoch: 1 }),
  ).rejects.toMatchObject({ code: 'bad_request' });
});

test('a worker’s engine is led to the manager that is left, and a manager’s looks for itself', async () => {
  const world = new EngineWorld();
  const engineOf = (name: string) => world.engines.get(name) ?? world.engine(name, '127.0.0.1');
  const engines = new Harness({ engineOf });
  try {
    const { managers, workers } = await engines.cluster(3, 1);
    const rejoin = { managers: [managers[0]!.endpoint.address], engine: '198.51.100.7' };
    for (const { endpoint } of [workers[0]!, managers[1]!]) await engines.client.call(endpoint, 'node.rejoin', rejoin);
    expect(engineOf('node0').led.filter(Boolean)).toEqual(['198.51.100.7']);
    expect(engineOf('mg1').led.filter(Boolean)).toEqual([]);
    // What it joins next may have other managers.
    await engines.client.call(workers[0]!.endpoint, 'node.leave', {});
    expect(engineOf('node0').led.at(-1)).toBeNull();
  } finally {
    await engines.close();
  }
});
