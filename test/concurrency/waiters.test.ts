import { expect, test } from 'vitest';

import { Waiters } from '../../src/concurrency/waiters.ts';
import { ManualClock } from '../clock.ts';

test('each waiter resolves on wake or after its own timeout', async () => {
  const clock = new ManualClock();
  const waiters = new Waiters(clock);
  const done: string[] = [];
  const wait = (name: string, ms: number): void => void waiters.wait(ms).then(() => done.push(`${name} ${clock.time}`));
  wait('a', 100);
  wait('b', 1000);
  await clock.pass(200);
  expect(done).toEqual(['a 100']);
  waiters.wake();
  await clock.pass(0);
  expect(done).toEqual(['a 100', 'b 200']);
  expect(clock.step()).toBe(false);
});
