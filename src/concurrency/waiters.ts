import type { Clock } from './clock.ts';

/** Lets callers wait for an event, each with a timeout. */
export class Waiters {
  readonly #clock: Clock;
  readonly #waiting = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves on the next event, or after `ms`. */
  wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        cancel();
        this.#waiting.delete(end);
        resolve();
      };
      const cancel = this.#clock.after(ms, end);
      this.#waiting.add(end);
    });
  }

  /** Wakes all waiters. */
  wake(): void {
    for (const end of this.#waiting) end();
  }
}
