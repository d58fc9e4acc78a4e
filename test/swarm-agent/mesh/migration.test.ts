/** Migrates a running swarm's engines to the mesh and back, one at a time. The nodes keep their IDs in belt. */
import { afterAll, beforeAll, expect, test } from 'vitest';

import type { MeshPhase } from '../../../src/schemas/mesh-phase.ts';
import { EngineWorld } from '../../fakes/engine-swarm.ts';
import { Harness, type TestMachine, until } from '../node/harness.ts';
import { MemoryLink } from './memory-link.ts';

const simulation = new EngineWorld();
const links = new Map<string, MemoryLink>();
const linkOf = (name: string): MemoryLink => links.get(name) ?? links.set(name, new MemoryLink(name)).get(name)!;
const harness = new Harness({
  engineOf: (name) => simulation.engines.get(name) ?? simulation.engine(name, '127.0.0.1'),
  meshOf: linkOf,
});
const NAMES = ['mg0', 'mg1', 'mg2', 'node0'];
let mg0: TestMachine;
const setPhase = (phase: MeshPhase, subnet?: string) =>
  harness.client.cluster([mg0.endpoint], 'mesh.phase', { phase, subnet }, { timeoutMs: 20_000 });

beforeAll(async () => {
  mg0 = await harness.machine('mg0');
  await harness.init(mg0);
  for (const name of ['mg1', 'mg2']) await harness.join(await harness.machine(name), 'manager', mg0);
  await harness.join(await harness.machine('node0'), 'worker', mg0);
});
afterAll(() => harness.close());

/** The leader's engine is moved only after a leadership transfer. */
async function move(name: string): Promise<void> {
  const before = simulation.engines.get(name)!.dockerId;
  const requestMove = () => harness.client.cluster([mg0.endpoint], 'nodes.move', { node: name }, { timeoutMs: 20_000 });
  await until(() => requestMove().then(Boolean, () => false), `the move of ${name} is accepted`, 60_000);
  await until(
    () => {
      const engine = simulation.engines.get(name)!;
      const role = name === 'node0' ? null : 'reachable';
      return engine.dockerId !== before && [role, role && 'leader'].includes(engine.seen()?.reachability ?? null);
    },
    `${name} has a new Docker node ID and its former role`,
    60_000,
  );
}

test('migrates to the mesh and back', async () => {
  const ids = (await harness.nodes(mg0)).map(({ id }) => id);
  const before = NAMES.map((name) => simulation.engines.get(name)!.advertised);
  expect(await setPhase('entering', '100.71.0.0/16')).toEqual({ changed: true });
  await until(() => NAMES.every((name) => linkOf(name).setup !== null), 'all have the interface', 60_000);
  expect(NAMES.map((name) => linkOf(name).setup?.isOpen)).toEqual([true, true, true, true]);
  for (const name of ['node0', 'mg1', 'mg2', 'mg0']) await move(name);
  expect(NAMES.map((name) => simulation.engines.get(name)!.advertised)).toEqual(
    NAMES.map((name) => linkOf(name).setup?.address),
  );
  await setPhase('used');
  await until(() => NAMES.every((name) => linkOf(name).setup?.isOpen === false), 'Docker’s ports are closed', 60_000);
  // Docker has no stale nodes, and belt's node IDs are unchanged.
  const engine = simulation.engines.get('mg1')!;
  await until(async () => (await engine.nodes()).length === NAMES.length, 'the former nodes are gone', 60_000);
  expect((await harness.nodes(mg0)).map(({ id }) => id)).toEqual(ids);

  await setPhase('leaving');
  await until(() => NAMES.every((name) => linkOf(name).setup?.isOpen === true), 'Docker’s ports are open', 60_000);
  for (const name of ['node0', 'mg1', 'mg2', 'mg0']) await move(name);
  expect(NAMES.map((name) => simulation.engines.get(name)!.advertised)).toEqual(before);
  await setPhase('left');
  await until(() => NAMES.every((name) => linkOf(name).setup === null), 'no node has the interface', 60_000);
  const { network } = await harness.client.cluster([mg0.endpoint], 'cluster.status', {});
  expect(network).toEqual({ kind: 'private', subnet: null, phase: 'left' });
}, 300_000);
