/** Spreads bulk work over event loop turns, because a manager that is too busy to send heartbeats is presumed dead. */
import type { Writable } from 'node:stream';

import type { Clock } from './clock.ts';

/** Calls `act` for each item in order, in batches of `most` that are `restMs` apart. */
export function inTurns<T>(
  clock: Clock,
  items: readonly T[],
  most: number,
  act: (item: T) => void,
  restMs = 0,
): Promise<void> {
  return new Promise((resolve) => {
    const from = (start: number): void => {
      for (const item of items.slice(start, start + most)) act(item);
      if (start + most >= items.length) resolve();
      else clock.after(restMs, () => from(start + most));
    };
    from(0);
  });
}

/**
 * Runs a task now, or in a later turn if this one has already cost `most`. A task returns its cost (0 if it had nothing
 * to do). Tasks of one owner (`whose`) stay in order, and no owner can starve the others.
 */
export function fewATurn(
  most: number,
  next: (act: () => void) => void = (act) => void setImmediate(act),
): (act: () => number, whose?: string) => void {
  /** Queued tasks by owner. The owner that has waited longest is first. */
  const waiting = new Map<string, (() => number)[]>();
  let left = most;
  let isNextDue = false;
  const begin = (): void => {
    left = most;
    isNextDue = waiting.size > 0;
    if (isNextDue) next(begin);
    for (const [whose, acts] of waiting) {
      if (left <= 0) return;
      waiting.delete(whose);
      const act = acts.shift();
      if (act === undefined) continue;
      // Requeue the owner last. This loop will visit it again.
      if (acts.length > 0) waiting.set(whose, acts);
      left -= act();
    }
  };
  return (act, whose = '') => {
    if (left <= 0) {
      const acts = waiting.get(whose);
      return void (acts === undefined ? waiting.set(whose, [act]) : acts.push(act));
    }
    if (!isNextDue) next(begin);
    isNextDue = true;
    left -= act();
  };
}

/** Batches the socket's writes for the rest of this tick, because a write costs more than encoding its data. */
export function gatherTurn(socket: Writable): void {
  if (socket.writableCorked > 0) return;
  socket.cork();
  process.nextTick(() => socket.uncork());
}
