/**
 * Joins a node to a mesh of real agents with in-memory interfaces. Measures how soon the other nodes add the peer, and
 * how much data they receive.
 */
import type { Membership } from '../../src/schemas/shapes.ts';
import { changesOf } from '../../src/swarm-agent/protocol/membership-changes.ts';
import { EngineWorld } from '../../test/fakes/engine-swarm.ts';
import { Harness, until } from '../../test/swarm-agent/node/harness.ts';
import { MemoryLink } from '../../test/swarm-agent/mesh/memory-link.ts';

export interface JoinMetrics {
  /** Time in ms from the join until the node has its address, until all managers have it, and until all nodes do. */
  readonly address: number;
  readonly managers: number;
  readonly all: number;
  /** Bytes of JSON that each other node receives for a join, through its session and through its mesh request. */
  readonly session: number;
  readonly mesh: number;
}

/** Measures a join to a mesh of `nodes` nodes, three of which are managers. */
export async function joinMesh(nodes: number): Promise<JoinMetrics> {
  const links = new Map<string, MemoryLink>();
  const linkOf = (name: string): MemoryLink => links.get(name) ?? links.set(name, new MemoryLink(name)).get(name)!;
  const simulation = new EngineWorld();
  const engineOf = (name: string) => simulation.engines.get(name) ?? simulation.engine(name, '127.0.0.1');
  const harness = new Harness({ engineOf, meshOf: linkOf });
  try {
    const mg0 = await harness.machine('mg0');
    await harness.init(mg0, { mesh: '100.71.0.0/16' });
    for (const name of ['mg1', 'mg2']) await harness.join(await harness.machine(name), 'manager', mg0);
    for (let at = 3; at < nodes; at += 1) await harness.join(await harness.machine(`node${at}`), 'worker', mg0);
    const havePeers = (names: readonly string[], count: number) => () =>
      names.every((name) => linkOf(name).peers.length === count);
    await until(havePeers([...links.keys()], nodes - 1), 'every node has all peers', 60_000);
    const others = [...links.keys()];
    const last = harness.machines.get(others.at(-1) ?? '')?.agent;
    const before = last?.identity.node?.membership as Membership;
    const fresh = await harness.machine('fresh');
    const startedAt = performance.now();
    const elapsedMs = (): number => Math.round(performance.now() - startedAt);
    await harness.join(fresh, 'worker', mg0);
    await until(() => linkOf('fresh').address() !== null, 'the new node has an address');
    const address = elapsedMs();
    await until(havePeers(['mg0', 'mg1', 'mg2'], nodes), 'the managers have the new peer');
    const managers = elapsedMs();
    await until(havePeers(others, nodes), 'all nodes have the new peer', 60_000);
    const all = elapsedMs();
    const after = last?.identity.node?.membership as Membership;
    const update = {
      ...{
        address: linkOf('fresh').address(),
        subnet: '100.71.0.0/16',
        epoch: 0,
        after: 5000,
        upTo: 5001,
        phase: 'used',
      },
      members: [
        {
          address: '100.71.0.7',
          key: 'k'.repeat(44),
          network: 'ec2:vpc-0123456789abcdef0',
          privateIpv4: '172.31.10.10',
          publicIpv4: '198.51.100.77',
        },
      ],
    };
    const bytes = (value: unknown): number => JSON.stringify(value).length;
    return { address, managers, all, session: bytes(changesOf(before, after)), mesh: bytes(update) };
  } finally {
    await harness.close();
  }
}
