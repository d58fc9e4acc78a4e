import { expect, test } from 'vitest';

import { createGcTrigger } from '../../../src/swarm-agent/node/release-memory.ts';

const MB = 1_048_576;
const grown = { heldBytes: 90 * MB, busy: 0.01 };
const small = { heldBytes: 20 * MB, busy: 0.01 };
const rush = { ...grown, busy: 0.8 };

test.each([
  ['a load spike ended two samples ago', [rush, rush, grown, grown], 3],
  ['load spikes continue', [rush, grown, rush, grown, rush], -1],
  ['the heap is small', [small, small, small], -1],
  ['the agent was always idle', [grown, grown], 1],
])('%s', (_, samples, when) => {
  const isTime = createGcTrigger();
  expect(samples.map((sample) => isTime(sample)).indexOf(true)).toBe(when);
});

test('does not retry while no memory is released, but does after another load spike', () => {
  const isTime = createGcTrigger();
  const decisions = (samples: readonly Parameters<typeof isTime>[0][]): boolean[] =>
    samples.map((sample) => isTime(sample));
  expect(decisions([grown, grown, grown, grown, grown, grown])).toEqual([false, true, false, false, false, false]);
  const more = { ...grown, heldBytes: grown.heldBytes + 30 * MB };
  expect(decisions([rush, more, more, more])).toEqual([false, false, true, false]);
});
