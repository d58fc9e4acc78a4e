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
    const runBatch = (start: number): void => {
      for (const item of items.slice(start, start + limit)) task(item);
      if (start + limit >= items.length) resolve();
      else clock.after(pauseMs, () => runBatch(start + limit));
    };
    runBatch(0);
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
  let budget = limit;
  let isNextDue = false;
  const startTurn = (): void => {
    budget = limit;
    isNextDue = waiting.size > 0;
    if (isNextDue) next(startTurn);
    for (const [owner, tasks] of waiting) {
      if (budget <= 0) return;
      waiting.delete(owner);
      const task = tasks.shift();
      if (task === undefined) continue;
      // Requeue the owner last. This loop will visit it again.
      if (tasks.length > 0) waiting.set(owner, tasks);
      budget -= task();
    }
  };
  return (task, owner = '') => {
    if (budget <= 0) {
      const tasks = waiting.get(owner);
      return void (tasks === undefined ? waiting.set(owner, [task]) : tasks.push(task));
    }
    if (!isNextDue) next(startTurn);
    isNextDue = true;
    budget -= task();
  };
}

/** Batches the socket's writes for the rest of this tick, because a write costs more than encoding its data. */
export function corkUntilNextTick(socket: Writable): void {
  if (socket.writableCorked > 0) return;
  socket.cork();
  process.nextTick(() => socket.uncork());
}
