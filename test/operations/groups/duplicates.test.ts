/** Choosing which duplicate to destroy: every folder makes the same choice, and apparent duplicates are kept. */
import { expect, test } from 'vitest';

import type { Machine } from '../../../src/machines/machine.ts';
import { checkDuplicates, findDuplicates } from '../../../src/operations/groups/duplicates.ts';
import type { NodeRow } from '../../../src/swarm/client/nodes.ts';

const machine = (id: string, createdAt: string | null, publicIpv4: string): Machine =>
  ({ name: 'web1', driver: 'ec2', id, createdAt, publicIpv4, privateIpv4: null, tags: {} }) as Machine;
const [old, recent] = [machine('b', '2026-01-01', '192.0.2.1'), machine('a', '2026-01-02', '192.0.2.2')];
const ids = (machines: readonly Machine[]): string[] => machines.map(({ id }) => id);

test('keeps the oldest machine, regardless of which one the folder has cached', () => {
  expect(ids(findDuplicates({ machines: [old], doubles: [recent] }, []))).toEqual(['a']);
  expect(ids(findDuplicates({ machines: [recent], doubles: [old] }, []))).toEqual(['a']);
  expect(findDuplicates({ machines: [old], doubles: [] }, [])).toEqual([]);
});

test('prefers to keep the machine that is the swarm node', () => {
  const node = { name: 'web1', address: '192.0.2.2:2378' } as NodeRow;
  expect(ids(findDuplicates({ machines: [old], doubles: [recent] }, [node]))).toEqual(['b']);
  // The node cannot be identified after its address has changed.
  expect(findDuplicates({ machines: [old], doubles: [recent] }, [{ ...node, address: '192.0.2.9:2378' }])).toEqual([]);
});

test('keeps a namesake that is newer than the node, unless this cluster ordered it', () => {
  const nodes = [{ name: 'web1', address: '192.0.2.1:2378' } as NodeRow];
  const tagged = (one, tags) => ({ ...one, tags });
  const surplus = (node, namesake, orders = []) =>
    ids(findDuplicates({ machines: [node], doubles: [namesake] }, nodes, new Set(orders)));

  expect(surplus(old, recent)).toEqual([]);
  expect(surplus(old, { ...recent, createdAt: null })).toEqual([]);
  expect(surplus(old, tagged(recent, { 'belt.order': 'ours' }), ['ours'])).toEqual(['a']);

  const restored = tagged(old, { 'belt.generation': '7' });
  expect(surplus(restored, tagged(recent, { 'belt.generation': '7' }))).toEqual(['a']);
  expect(surplus(restored, tagged(recent, { 'belt.generation': '8' }))).toEqual([]);
  expect(surplus(restored, recent)).toEqual([]);
});

test('destroys a duplicate only after two observations 30 seconds apart', () => {
  const first = checkDuplicates([recent], {}, 1_000);
  expect([first.due, first.waits.length]).toEqual([[], 1]);
  expect(checkDuplicates([recent], first.since, 30_999).due).toEqual([]);
  expect(checkDuplicates([recent], first.since, 31_000)).toEqual({ since: first.since, due: [recent], waits: [] });
  expect(checkDuplicates([], first.since, 31_000).since).toEqual({});
});
