/** A small version of `bench/clouds/declared.ts`, which declares 1,000 machines, scales to 1,200 and replaces them. */
import { expect, test } from 'vitest';

import { CLOUDS } from './at-limits.ts';
import { declareAtLimits, problemsOf, type Phase } from './declared-at-limits.ts';

test.each(CLOUDS)(
  '%s: creates, scales and replaces a declared cluster as fast as rate limits and waves allow',
  async (cloud) => {
    const phases: Phase[] = [];
    for await (const phase of declareAtLimits(cloud, 8, 10)) phases.push(phase);
    expect(phases.map(({ created }) => created)).toEqual([11, 2, 10]);
    expect(phases.flatMap(problemsOf)).toEqual([]);
  },
  120_000,
);
