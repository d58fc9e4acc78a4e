/** The mesh with in-process agents: address assignment, peer distribution and malicious reports. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { EngineWorld } from '../../fakes/engine-swarm.ts';
import { Harness, leaderOf, type TestMachine, until } from '../node/harness.ts';
import { keyOf, MemoryLink } from './memory-link.ts';

const simulation = new EngineWorld();
const links = new Map<string, MemoryLink>();
const linkOf = (name: string): MemoryLink => links.get(name) ?? links.set(name, new MemoryLink(name)).get(name)!;
const harness = new Harness({
  engineOf: (name) => simulation.engines.get(name) ?? simulation.engine(name, '127.0.0.1'),
  meshOf: linkOf,
});
let mg0: TestMachine;
let mg1: TestMachine;
let worker: TestMachine;

beforeAll(async () => {
  mg0 = await harness.machine('mg0');
  await harness.init(mg0, { mesh: '100.71.0.0/16' });
  mg1 = await harness.machine('mg1');
  await harness.join(mg1, 'manager', mg0);
  worker = await harness.machine('node0');
  await harness.join(worker, 'worker', mg0);
});

afterAll(() => harness.close());

test('engines join with mesh addresses, and every node has all peers', async () => {
  expect((await harness.nodes(mg0)).map(({ name, nodeAddress }) => `${name} ${nodeAddress}`)).toEqual([
    'mg0 100.71.0.1',
    'mg1 100.71.0.2',
    'node0 100.71.0.3',
  ]);
  expect(linkOf('node0').peers).toEqual(['100.71.0.1', '100.71.0.2']);
  // The managers added the new peer before its engine joined.
  expect(linkOf('mg0').peers).toEqual(['100.71.0.2', '100.71.0.3']);
  expect(linkOf('mg1').peers).toEqual(['100.71.0.1', '100.71.0.3']);
  expect((await harness.client.cluster([mg0.endpoint], 'cluster.status', {})).network).toEqual({
    kind: 'mesh',
    subnet: '100.71.0.0/16',
    phase: 'used',
  });
});

test('a worker receives a new member through its session, without polling', async () => {
  const callSpy = vi.spyOn(worker.agent!.session!, 'call');
  await harness.join(await harness.machine('node9'), 'worker', mg0);
  await until(() => linkOf('node0').peers.includes('100.71.0.4'), 'the worker has the new peer');
  expect(callSpy).not.toHaveBeenCalledWith('mesh.report', expect.anything());
  await harness.client.cluster([mg0.endpoint], 'nodes.remove', { node: 'node9', leaving: true });
  const isKnown = (name: string): boolean => linkOf(name).peers.includes('100.71.0.4');
  await until(() => !['node0', 'mg0', 'mg1'].some(isKnown), 'all nodes have removed the peer');
  expect(callSpy).not.toHaveBeenCalledWith('mesh.report', expect.anything());
});

test('a worker cannot take another node’s key, choose its endpoint or flood new keys', async () => {
  const { agent } = worker;
  const managers = agent!.managers();
  const report = (key: string, more = {}) =>
    agent!.peers.any(managers, 'mesh.report', { key, epoch: 0, applied: 0, ...more }, { timeoutMs: 30_000 });
  await expect(report(keyOf('mg00'))).rejects.toMatchObject({ message: 'The mesh key is already used by mg0' });
  const reported = await report(await linkOf('node0').key(), { publicIpv4: '203.0.113.66', address: '100.71.0.1' });
  expect(reported.address).toBe('100.71.0.3');
  expect(reported.members.map(({ publicIpv4 }) => publicIpv4)).toEqual(['127.0.0.1', '127.0.0.1', '127.0.0.1']);
  const tries = Array.from({ length: 20 }, (_, at) =>
    report(keyOf(`made-up-${at}`)).then(
      () => 1,
      () => 0,
    ),
  );
  expect((await Promise.all(tries)).reduce<number>((sum, one) => sum + one, 0)).toBeLessThanOrEqual(5);
  // The agent reports its real key again when the rate limit allows. The other nodes keep all their peers.
  expect(linkOf('mg1').peers).toEqual(['100.71.0.1', '100.71.0.3']);
});

test('a new leader without mesh reports readmits an engine that left', async () => {
  const next = leaderOf([mg0, mg1]) === mg0 ? mg1 : mg0;
  await harness.stop(worker);
  await harness.client.cluster([mg0.endpoint], 'nodes.lead', { node: next.name });
  const isReady = async (): Promise<boolean> =>
    (await harness.nodes(next)).every(({ role, status }) => role === 'worker' || status === 'ready');
  await until(async () => leaderOf([mg0, mg1]) === next && (await isReady()), 'the other manager leads');
  const engine = simulation.engines.get('node0')!;
  await engine.leave();
  await harness.start(worker);
  await until(async () => (await engine.info())?.swarm === 'active', 'the engine is back');
});

test('a departed node is removed from all peers, and its successor inherits the address', async () => {
  await harness.client.cluster([mg0.endpoint], 'nodes.remove', { node: 'node0', leaving: true });
  await harness.client.call(worker.endpoint, 'node.leave', {});
  await until(() => !linkOf('mg0').peers.concat(linkOf('mg1').peers).includes('100.71.0.3'), 'gone from all peers');
  expect(linkOf('node0').setup).toBeNull();
  const other = await harness.machine('node1');
  await harness.join(other, 'worker', mg0);
  expect(linkOf('node1').setup?.address).toBe('100.71.0.5');
  await harness.client.cluster([mg0.endpoint], 'nodes.inherit', { name: 'node2', of: 'node0' });
  await harness.join(await harness.machine('node2'), 'worker', mg0);
  expect(linkOf('node2').setup?.address).toBe('100.71.0.3');
});

test('a joining node generates a new key if its key is already in use', async () => {
  const attacker = linkOf('node1');
  attacker.key = () => Promise.resolve(keyOf('node30'));
  attacker.dropKey = () => Promise.resolve();
  const { agent } = harness.machines.get('node1')!;
  await until(async () => {
    const reported = { key: await attacker.key(), epoch: 0, applied: 0 };
    return agent!.peers
      .any(agent!.managers(), 'mesh.report', reported, { timeoutMs: 30_000 })
      .then(Boolean, () => false);
  }, 'the attacker has the key');
  await harness.join(await harness.machine('node3'), 'worker', mg0);
  expect([linkOf('node3').secret, linkOf('node3').setup?.address]).toEqual([1, '100.71.0.6']);
});
