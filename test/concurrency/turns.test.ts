import { expect, test } from 'vitest';

import { createTurnLimiter, forEachInBatches } from '../../src/concurrency/turns.ts';
import { ManualClock } from '../clock.ts';

test('processes items in order, a few per turn', async () => {
  const clock = new ManualClock();
  const done: number[] = [];
  const ended = forEachInBatches(clock, [1, 2, 3, 4, 5], 2, (item) => void done.push(item));
  expect(done).toEqual([1, 2]);
  clock.step();
  expect(done).toEqual([1, 2, 3, 4]);
  clock.step();
  await ended;
  expect(done).toEqual([1, 2, 3, 4, 5]);
});

test('resolves at once for an empty list', async () => {
  await forEachInBatches(new ManualClock(), [], 2, () => expect.unreachable());
});

test('runs tasks at once within the budget, and defers the rest to later event loop turns in order', () => {
  const turns: (() => void)[] = [];
  const turn = createTurnLimiter(2, (task) => void turns.push(task));
  const done: string[] = [];
  const task = (name: string) => (): number => Math.sign(done.push(name));
  for (const name of ['a', 'b', 'c']) turn(task(name));
  turn(() => 0);
  for (const name of ['d', 'e']) turn(task(name));
  expect(done.join('')).toBe('ab');
  turns.shift()?.();
  expect(done.join('')).toBe('abcd');
  turns.shift()?.();
  expect(done.join('')).toBe('abcde');
  // One more task fits in this turn.
  for (const name of ['f', 'g']) turn(task(name));
  expect(done.join('')).toBe('abcdef');
  turns.shift()?.();
  turns.shift()?.();
  expect(done.join('')).toBe('abcdefg');
  expect(turns).toEqual([]);
});

test('a caller with many tasks delays other callers by only one task', () => {
  const turns: (() => void)[] = [];
  const turn = createTurnLimiter(2, (task) => void turns.push(task));
  const done: string[] = [];
  const task = (name: string) => (): number => Math.sign(done.push(name));
  for (const name of ['a', 'b', 'c', 'd', 'e', 'f']) turn(task(name), 'greedy');
  for (const name of ['1', '2']) turn(task(name), 'other');
  while (turns.length > 0) turns.shift()?.();
  expect(done.join('')).toBe('abc1d2ef');
});

test('a task that exceeds the budget ends its own turn, but does not affect later turns', () => {
  const turns: (() => void)[] = [];
  const turn = createTurnLimiter(5, (task) => void turns.push(task));
  const done: number[] = [];
  for (const cost of [0.5, 40, 2, 2, 2, 2]) turn(() => done[done.push(cost) - 1]!);
  expect(done).toEqual([0.5, 40]);
  turns.shift()?.();
  expect(done).toEqual([0.5, 40, 2, 2, 2]);
});
