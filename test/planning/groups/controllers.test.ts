/** Simulates declared clusters in virtual time. `npm run sim:groups` runs for a specified duration. */
import { expect, test } from 'vitest';

import { live } from './simulation.ts';
import { PLANTED, SHOWN_BY } from './planted.ts';

test('controllers converge and keep all invariants despite cloud lag, node failures and manual changes', () => {
  const wrong = Array.from({ length: 12 }, (_, at) => [at + 1, live(at + 1)] as const);
  expect(wrong.filter(([, why]) => why !== null)).toEqual([]);
});

test.each(Object.entries(PLANTED))('caught: %s', (name, bug) => {
  expect(live(SHOWN_BY[name] ?? 1, bug)).not.toBeNull();
});
