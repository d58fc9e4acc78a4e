/** Simulates declared clusters in virtual time. `npm run sim:groups` runs for a specified duration. */
import { expect, test } from 'vitest';

import { simulate } from './simulation.ts';
import { PLANTED, EXPOSING_SEEDS } from './planted.ts';

test('controllers converge and keep all invariants despite cloud lag, node failures and manual changes', () => {
  const results = Array.from({ length: 12 }, (_, at) => [at + 1, simulate(at + 1)] as const);
  expect(results.filter(([, reason]) => reason !== null)).toEqual([]);
});

test.each([
  ['a dead manager leaves the quorum, and its machine stays for its data', 26],
  ['a resumed update replaces the machine that failed to join', 225],
])('%s', (_title, seed) => expect(simulate(seed)).toBeNull());

test.each(Object.entries(PLANTED))('caught: %s', (name, bug) => {
  expect(simulate(EXPOSING_SEEDS[name] ?? 1, bug)).not.toBeNull();
});
