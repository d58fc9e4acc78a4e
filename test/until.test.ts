import { afterEach, beforeEach, expect, test, vi } from 'vitest';

import { untilStable } from './until.ts';

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

/** Returns the seconds that the wait takes, or its error. `stateAt` gets the seconds since the start. */
async function waitFor(stateAt) {
  const startedAt = Date.now();
  const seconds = () => (Date.now() - startedAt) / 1000;
  const waiting = untilStable('a leader', 60_000, () => stateAt(seconds()), { everyMs: 1_000 }).then(seconds, String);
  await vi.runAllTimersAsync();
  return waiting;
}

test.each([
  ['holds from the start', () => ['mg0'], 25],
  ['is lost after a healthy moment', (at) => (at < 5 || at >= 20) && 'mg0', 45],
  ['fails once', (at) => (at === 10 ? Promise.reject(new Error('no leader')) : 'mg0'), 36],
  ['changes between two checks', (at) => (at < 10 ? 'mg0' : 'mg1'), 35],
  ['starts just before the time limit', (at) => at >= 59, 84],
  ['keeps changing', (at) => Math.floor(at / 10) + 1, expect.stringContaining('a leader: not stable within 60 s')],
])('untilStable waits for a state that %s', async (_title, stateAt, result) => {
  expect(await waitFor(stateAt)).toEqual(result);
});
