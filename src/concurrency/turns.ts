/** Spreads bulk work over event loop turns, because a manager that is too busy to send heartbeats is presumed dead. */
import type { Writable } from 'node:stream';

import type { Clock } from './clock.ts';

/** Does `act` for each item in order, `most` in one turn, and the next turn `restMs` later. */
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
  /** By who asked, who waits longest first. */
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
      // Behind the others, and met again in this loop.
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

/** What is written to the socket in the rest of this turn leaves as one: a write costs more than making its bytes. */
export function gatherTurn(socket: Writable): void {
  if (socket.writableCorked > 0) return;
  socket.cork();
  process.nextTick(() => socket.uncork());
}
