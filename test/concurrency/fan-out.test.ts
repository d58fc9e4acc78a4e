import { expect, test } from 'vitest';

import { fanOut } from '../../src/concurrency/fan-out.ts';

test('yields results as they complete, and never exceeds the concurrency limit', async () => {
  const open = new Map<number, () => void>();
  let running = 0;
  let peak = 0;
  const work = async (item: number): Promise<number[]> => {
    running += 1;
    peak = Math.max(peak, running);
    await new Promise<void>((resolve) => open.set(item, resolve));
    running -= 1;
    return [item];
  };
  const results: number[] = [];
  const all = fanOut([1, 2, 3, 4], 2, work);
  for (const item of [2, 1, 3, 4]) {
    const next = all.next();
    open.get(item)?.();
    results.push((await next).value as number);
  }
  expect(results).toEqual([2, 1, 3, 4]);
  expect((await all.next()).done).toBe(true);
  expect(peak).toBe(2);
});
