import { expect, test } from 'vitest';

import { throttleScan } from '../../../src/swarm-agent/control/throttle-scan.ts';
import { ManualClock } from '../../clock.ts';

test('throttles slow work that finds nothing to do', async () => {
  const clock = new ManualClock();
  let more = true;
  let done = 0;
  const scan = throttleScan(clock, () => {
    clock.time += 20;
    done += 1;
    return Promise.resolve(more);
  });
  expect([await scan(), await scan(), done]).toEqual([true, true, 2]);
  more = false;
  expect([await scan(), await scan(), done]).toEqual([false, false, 3]);
  clock.time += 179;
  expect([await scan(), done]).toEqual([false, 3]);
  clock.time += 1;
  expect([await scan(), done]).toEqual([false, 4]);
});

test('does not throttle work that takes no time', async () => {
  let done = 0;
  const scan = throttleScan(new ManualClock(), () => Promise.resolve((done += 1) === 0));
  expect([await scan(), await scan(), done]).toEqual([false, false, 2]);
});
