import { expect, test } from 'vitest';

import { RequestWindow } from '../../../src/swarm-agent/member/request-window.ts';
import { REQUESTS_REMEMBERED } from '../../../src/swarm-agent/store/requests.ts';
import { ManualClock } from '../../clock.ts';

test('a retry relies on the leader’s clock only if its first attempt may have been forgotten', () => {
  const clock = new ManualClock();
  const recall = new RequestWindow(clock);
  /** Returns the timestamp that is kept for a retry first sent `ms` ago, if any. */
  const ago = (ms: number): number | undefined => recall.needed(clock.now() - ms);
  const write = (count: number): void => {
    for (let at = 0; at < count; at += 1) recall.applied();
  };
  expect([recall.needed(undefined), ago(5000)]).toEqual([undefined, clock.now() - 5000]);
  clock.time += 60_000;
  expect([ago(5000), ago(50_000)]).toEqual([undefined, clock.now() - 50_000]);
  // After this many writes, it is unknown how far back requests are remembered.
  write(REQUESTS_REMEMBERED);
  expect(ago(5000)).toBe(clock.now() - 5000);
  clock.time += 60_000;
  expect(ago(5000)).toBeUndefined();
  write(100);
  expect(ago(5000)).toBeUndefined();
  recall.forget();
  expect(ago(5000)).toBe(clock.now() - 5000);
});
