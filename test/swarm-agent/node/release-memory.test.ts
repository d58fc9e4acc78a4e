import { expect, test } from 'vitest';

import { createGcTrigger } from '../../../src/swarm-agent/node/release-memory.ts';

const MB = 1_048_576;
const grown = { heapBytes: 90 * MB, utilization: 0.01 };
const small = { heapBytes: 20 * MB, utilization: 0.01 };
const spike = { ...grown, utilization: 0.8 };

test.each([
  ['a load spike ended two samples ago', [spike, spike, grown, grown], 3],
  ['load spikes continue', [spike, grown, spike, grown, spike], -1],
  ['the heap is small', [small, small, small], -1],
  ['the agent was always idle', [grown, grown], 1],
])('%s', (_, samples, when) => {
  const shouldCollect = createGcTrigger();
  expect(samples.map((sample) => shouldCollect(sample)).indexOf(true)).toBe(when);
});

test('does not retry while no memory is released, but does after another load spike', () => {
  const shouldCollect = createGcTrigger();
  const decisions = (samples: readonly Parameters<typeof shouldCollect>[0][]): boolean[] =>
    samples.map((sample) => shouldCollect(sample));
  expect(decisions([grown, grown, grown, grown, grown, grown])).toEqual([false, true, false, false, false, false]);
  const more = { ...grown, heapBytes: grown.heapBytes + 30 * MB };
  expect(decisions([spike, more, more, more])).toEqual([false, false, true, false]);
});
