/** Fake time for tests. An agent's clock only moves when a test advances it, and a driver's skips over each sleep. */
import { setImmediate as turn } from 'node:timers/promises';

import type { Clock, Pace } from '../src/concurrency/clock.ts';
import { BeltError } from '../src/errors.ts';

interface Timer {
  readonly at: number;
  readonly callback: () => void;
}

/** Event loop turns that let the work started by a timer reach its next wait. */
const TURNS = 4;

export class ManualClock implements Clock {
  /** The elapsed time in ms. */
  time = 0;
  readonly #startMs: number;
  #timers: Timer[] = [];

  constructor(startMs = 1_700_000_000_000) {
    this.#startMs = startMs;
  }

  now(): number {
    return this.#startMs + this.time;
  }

  monotonic(): number {
    return this.time;
  }

  after(ms: number, callback: () => void): () => void {
    const timer = { at: this.time + ms, callback };
    this.#timers.push(timer);
    return () => void (this.#timers = this.#timers.filter((other) => other !== timer));
  }

  /** Advances to the next timer that is due by `until`, and runs it. Returns false if there is none. */
  step(until = Number.POSITIVE_INFINITY): boolean {
    const next = this.#timers.reduce<Timer | null>(
      (first, timer) => (first === null || timer.at < first.at ? timer : first),
      null,
    );
    if (next === null || next.at > until) return false;
    this.time = Math.max(this.time, next.at);
    this.#timers = this.#timers.filter((timer) => timer !== next);
    next.callback();
    return true;
  }

  /** Advances by `ms`, one timer at a time, and lets the work started by each timer run. */
  async pass(ms: number): Promise<void> {
    const end = this.time + ms;
    do for (let turns = 0; turns < TURNS; turns += 1) await turn();
    while (this.step(end));
    this.time = end;
  }

  /** Advances until the promise settles or no timers are left. */
  async passUntil<T>(result: Promise<T>): Promise<T> {
    let isDone = false;
    void result.finally(() => (isDone = true)).catch(() => undefined);
    do await turn();
    while (!isDone && this.step());
    return result;
  }
}

/** Sleeps return at once, so hours of rate limiting take no real time. */
export class InstantPace implements Pace {
  /** The elapsed time in ms. */
  at = 0;
  readonly now = (): number => this.at;
  readonly sleep = (ms: number, signal?: AbortSignal): Promise<void> => {
    if (signal?.aborted === true) return Promise.reject(new BeltError('interrupted', 'interrupted'));
    this.at += ms;
    return Promise.resolve();
  };
}
