/** Rate limits for joins and other calls. */
import { expect, test } from 'vitest';

import { CallerLimiter, isPaced } from '../../../src/swarm-agent/rpc/limiter.ts';

test('allows a burst of joins, then a steady rate, and returns the required wait', () => {
  const limiter = new CallerLimiter({ burst: 2, perSecond: 10 }, 0);
  expect([limiter.take(0), limiter.take(0), limiter.take(0)]).toEqual([0, 0, 100]);
  expect(limiter.take(100)).toBe(0);
  expect(limiter.take(150)).toBe(50);
  expect([limiter.take(60_000), limiter.take(60_000), limiter.take(60_000)]).toEqual([0, 0, 100]);
});

test.each([
  [{ role: 'operator', name: 'ann' }, false],
  [{ role: 'manager', name: 'm1', known: true }, false],
  [{ role: 'manager', name: 'm1', known: false }, true],
  [{ role: 'worker', name: 'w1' }, true],
  [{ role: 'reader', name: 'eve' }, true],
  // Thousands of concurrently joining machines share this name.
  [{ role: 'none', name: '' }, false],
] as const)('%j is rate-limited: %j', (caller, expected) => {
  expect(isPaced(caller)).toBe(expected);
});
