import { expect, test } from 'vitest';
import * as fc from '../../property.ts';
import { COMMAND_LEVEL, command, type Change } from '../../../src/swarm-agent/store/commands.ts';
import { decodeSnapshot, encodeSnapshot, stateHash } from '../../../src/swarm-agent/store/snapshot.ts';
import { ReplicatedState } from '../../../src/swarm-agent/store/state.ts';
import { newNode } from './new-node.ts';

const SUBNET = '100.71.0.0/16';
class Cluster {
  state = new ReplicatedState();
  constructor(level = COMMAND_LEVEL) {
    this.apply({ type: 'cluster.init', clusterId: 'c', name: 'c' });
    this.apply({ type: 'cluster.level', level });
  }
  apply(change: Change): string {
    const index = this.state.index + 1;
    const result = this.state.apply(index, command(`r${index}`, index, change));
    return result.ok ? 'done' : `${result.code}: ${result.message}`;
  }
  /** Sorted `name address` pairs of the nodes that have a mesh address. */
  get addresses(): string[] {
    return [...this.state.tables.meshAddresses.values()]
      .filter((one) => one.node !== null)
      .map(({ name, address }) => `${name} ${address}`)
      .sort();
  }
}

test('a cluster whose managers are of an older release has no mesh', () => {
  expect(new Cluster(1).apply({ type: 'mesh.begin', subnet: SUBNET })).toMatch(
    /^bad_request: .* level 2, .* are at level 1$/,
  );
});

test('an address belongs to a name, and a key to a node', () => {
  const cluster = new Cluster();
  const key = (id: string, text = id): string => cluster.apply({ type: 'mesh.key', node: id, key: text });
  for (const id of ['a', 'b', 'c']) cluster.apply({ type: 'node.add', node: newNode(id, { name: `node-${id}` }) });
  expect(key('a')).toBe('refused: The cluster has no mesh');
  expect(cluster.apply({ type: 'mesh.begin', subnet: SUBNET })).toBe('done');
  expect(['a', 'b'].map((id) => key(id))).toEqual(['done', 'done']);
  expect(key('c', 'a')).toBe('refused: The mesh key is already used by node-a');
  expect(key('x')).toBe('unknown_machine: No such node: x');
  expect(cluster.addresses).toEqual(['node-a 100.71.0.1', 'node-b 100.71.0.2']);

  // One machine is recreated with its old name, and another inherits an address.
  cluster.apply({ type: 'node.remove', node: 'a' });
  expect([...cluster.state.tables.meshAddresses.values()][0]).toMatchObject({ key: null, node: null });
  cluster.apply({ type: 'node.add', node: newNode('a2', { name: 'node-a' }) });
  expect([key('a2'), key('c')]).toEqual(['done', 'done']);
  expect(cluster.apply({ type: 'mesh.keep', name: 'node-d', address: '100.71.0.2' })).toBe(
    'refused: 100.71.0.2 is already used by node-b',
  );
  cluster.apply({ type: 'node.remove', node: 'b' });
  expect(cluster.apply({ type: 'mesh.keep', name: 'node-d', address: '100.71.0.2' })).toBe('done');
  cluster.apply({ type: 'node.add', node: newNode('d', { name: 'node-d' }) });
  expect(key('d')).toBe('done');
  expect(cluster.addresses).toEqual(['node-a 100.71.0.1', 'node-c 100.71.0.3', 'node-d 100.71.0.2']);

  // Revocation removes the key from all peers, and a revoked certificate cannot register another.
  cluster.apply({ type: 'node.revoke', node: 'd' });
  expect(cluster.addresses).toEqual(['node-a 100.71.0.1', 'node-c 100.71.0.3']);
});

test('a restored cluster allocates after the highest assigned address', () => {
  const cluster = new Cluster();
  cluster.apply({ type: 'mesh.begin', subnet: SUBNET, kept: [['100.71.0.9', 'mg0']] });
  for (const name of ['mg0', 'mg1']) {
    cluster.apply({ type: 'node.add', node: newNode(name, { name: name }) });
    cluster.apply({ type: 'mesh.key', node: name, key: name });
  }
  expect(cluster.addresses).toEqual(['mg0 100.71.0.9', 'mg1 100.71.0.10']);
});

test('an address never changes its owner without mesh.keep, and snapshots preserve all mesh state', async () => {
  const step = fc.record({ do: fc.constantFrom('add', 'remove', 'key', 'facts'), who: fc.integer({ min: 0, max: 5 }) });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const cluster = new Cluster();
      const owners = new Map<string, string>();
      cluster.apply({ type: 'mesh.begin', subnet: SUBNET });
      let generation = 0;
      for (const { do: action, who } of steps) {
        const name = `node${who}`;
        const id = cluster.state.tables.nodeIds.get(name);
        if (action === 'add' && id === undefined)
          cluster.apply({ type: 'node.add', node: newNode(`${name}-${(generation += 1)}`, { name: name }) });
        if (id === undefined) continue;
        if (action === 'remove') cluster.apply({ type: 'node.remove', node: id });
        if (action === 'key')
          expect(cluster.apply({ type: 'mesh.key', node: id, key: `${id}-${(generation += 1)}` })).toBe('done');
        if (action === 'facts')
          cluster.apply({ type: 'node.facts', node: id, facts: { publicIpv4: `192.0.2.${generation}` } });
        for (const { address, name: owner } of cluster.state.tables.meshAddresses.values())
          expect(owners.set(address, owners.get(address) ?? owner).get(address)).toBe(owner);
        // A state restored from a snapshot must make the same decisions from here on.
        const restored = decodeSnapshot(encodeSnapshot(cluster.state));
        expect(stateHash(restored)).toBe(stateHash(cluster.state));
        expect(restored.tables.meshAddressOf).toEqual(cluster.state.tables.meshAddressOf);
        cluster.state = restored;
      }
    }),
    { numRuns: 60 },
  );
});
