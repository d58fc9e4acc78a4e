/** Spreads bulk work over event loop turns, because a manager that is too busy to send heartbeats is presumed dead. */
import type { Writable } from 'node:stream';

import type { Clock } from './clock.ts';

/** Calls `task` for each item in order, in batches of `limit` that are `pauseMs` apart. */
export function forEachInBatches<T>(
  clock: Clock,
  items: readonly T[],
  limit: number,
  task: (item: T) => void,
  pauseMs = 0,
): Promise<void> {
  return new Promise((resolve) => {
    const from = (start: number): void => {
      for (const item of items.slice(start, start + limit)) task(item);
      if (start + limit >= items.length) resolve();
      else clock.after(pauseMs, () => from(start + limit));
    };
    from(0);
  });
}

/**
 * Runs a task now, or in a later turn if this one has already cost `limit`. A task returns its cost (0 if it had
 * nothing to do). Tasks of one owner (`owner`) stay in order, and no owner can starve the others.
 */
export function createTurnLimiter(
  limit: number,
  next: (task: () => void) => void = (task) => void setImmediate(task),
): (task: () => number, owner?: string) => void {
  /** Queued tasks by owner. The owner that has waited longest is first. */
  const waiting = new Map<string, (() => number)[]>();
  let left = limit;
  let isNextDue = false;
  const begin = (): void => {
    left = limit;
    isNextDue = waiting.size > 0;
    if (isNextDue) next(begin);
    for (const [owner, tasks] of waiting) {
      if (left <= 0) return;
      waiting.delete(owner);
      const task = tasks.shift();
      if (task === undefined) continue;
      // Requeue the owner last. This loop will visit it again.
      if (tasks.length > 0) waiting.set(owner, tasks);
      left -= task();
    }
  };
  return (task, owner = '') => {
    if (left <= 0) {
      const tasks = waiting.get(owner);
      return void (tasks === undefined ? waiting.set(owner, [task]) : tasks.push(task));
    }
    if (!isNextDue) next(begin);
    isNextDue = true;
    left -= task();
  };
}

/** Batches the socket's writes for the rest of this tick, because a write costs more than encoding its data. */
export function gatherTurn(socket: Writable): void {
  if (socket.writableCorked > 0) return;
  socket.cork();
  process.nextTick(() => socket.uncork());
}
