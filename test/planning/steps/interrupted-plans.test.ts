/** Plans for a running swarm, interrupted at every step. `npm run sim:plans` runs a million cases. */
import { expect, test } from 'vitest';

import { checkCase, randomCase } from './swarm-cases.ts';
import { PLANTED, recounted } from './planted.ts';

const SEEDS = Array.from({ length: 3_000 }, (_, at) => at + 1);

test('a plan keeps quorum when interrupted at any step, and a rerun completes it', () => {
  const results = SEEDS.map((seed) => [seed, checkCase(randomCase(seed))] as const);
  expect(results.filter(([, reason]) => reason !== null && reason !== 'refused')).toEqual([]);
  expect(results.filter(([, reason]) => reason === null).length).toBeGreaterThan(SEEDS.length / 2);
});

test.each(Object.entries(PLANTED))('caught: %s', (_name, bug) => {
  const caught = SEEDS.find((seed) => {
    const reason = checkCase(randomCase(seed), (steps, model) => recounted(bug(steps, model), model));
    return reason !== null && reason !== 'refused';
  });
  expect(caught).toBeDefined();
});
