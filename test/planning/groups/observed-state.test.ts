/** Distinguishes unhealthy machines from those whose health is not known yet. */
import { expect, test } from 'vitest';

import { assessHealth, type ObservedMember, type ObservedNode } from '../../../src/planning/groups/observed-state.ts';

const NODE: ObservedNode = {
  status: 'ready',
  silentMs: null,
  memberMs: 60_000,
  engine: 'none',
  engineDownMs: 0,
  labels: {},
  drained: false,
  keepsData: false,
};
const observedMember = (machine: ObservedMember['machine'], node: Partial<ObservedNode> | null): ObservedMember => ({
  name: 'web1',
  place: 'a',
  machine,
  ageMs: 60_000,
  mark: null,
  node: node === null ? null : { ...NODE, ...node },
});

test.each([
  ['there', {}, 'healthy'],
  // The machine was just destroyed, or the cloud's list lags. It is neither healthy nor due for replacement.
  ['gone', {}, 'unknown'],
  ['gone', { status: 'down', silentMs: 5_000 }, 'unhealthy'],
  ['gone', { status: 'unknown' }, 'unknown'],
  ['unknown', { status: 'down' }, 'unknown'],
  ['there', null, 'coming'],
  ['broken', null, 'unhealthy'],
] as const)('a machine that is %s, as node %j: %s', (machine, node, state) => {
  expect(assessHealth(observedMember(machine, node), 120_000, null).state).toBe(state);
});
