/** One kind of cluster data, polled on its own schedule so that a slow or failing read delays no other. */
import { systemClock } from '../../../concurrency/clock.ts';
import { Waiters } from '../../../concurrency/waiters.ts';
import { asBeltError, type BeltError } from '../../../errors.ts';
import type { Freshness } from '../model.ts';

export interface SourceOptions<T> {
  readonly everyMs: number;
  /** A read that takes longer marks the data as stale. */
  readonly slowMs?: number;
  /** Keeps its interval even if reads are slow. */
  readonly isUrgent?: boolean;
  readonly read: (previous: T | null) => Promise<T> | T;
  /** For a read that also resolves in an outage: why its result may be outdated, or null if it is current. */
  readonly failureOf?: (value: T) => BeltError | null;
}

const SLOW_MS = 6_000;
const RETRY_MAX_MS = 5 * 60_000;
/** After a successful read the source pauses this many times as long, so that large clusters are polled less often. */
const PAUSE = { factor: 10, maxMs: 15_000 } as const;
/** The shortest pause after {@link Source.refresh}. */
const REFRESH_MS = 250;

export class Source<T> {
  /** The last result. It remains after a failure. */
  value: T | null = null;
  error: BeltError | null = null;
  #at: number | null = null;
  /** When the next result is overdue. */
  #deadline = Infinity;
  #isRefreshDue = false;
  readonly #options: SourceOptions<T>;
  readonly #pause = new Waiters(systemClock);

  constructor(options: SourceOptions<T>) {
    this.#options = options;
  }

  freshness(now: number): Freshness {
    const failure = this.value === null || this.error !== null ? null : this.#options.failureOf?.(this.value);
    if (failure != null) return { at: this.#at, stale: failure.message, isLastKnown: true };

    return { at: this.#at, stale: this.error?.message ?? (now > this.#deadline ? 'Waiting for a response' : null) };
  }

  /** Reads again soon, because another source has seen a change. */
  refresh(): void {
    this.#isRefreshDue = true;
    this.#pause.wake();
  }

  /** Polls until `signal` fires. `whenWatched` blocks while no page is open. Never rejects. */
  async run(signal: AbortSignal, whenWatched: () => Promise<void>, onResult: () => void): Promise<void> {
    const { everyMs, slowMs = SLOW_MS, isUrgent = false, read } = this.#options;
    signal.addEventListener('abort', () => this.#pause.wake(), { once: true });
    for (await whenWatched(); !signal.aborted; await whenWatched()) {
      const began = Date.now();
      let pauseMs = everyMs;
      this.#deadline = Math.min(this.#deadline, began + slowMs);
      this.#isRefreshDue = false;
      try {
        this.value = await read(this.value);
        [this.#at, this.error] = [Date.now(), null];
        if (!isUrgent) pauseMs = Math.max(everyMs, Math.min(PAUSE.maxMs, (Date.now() - began) * PAUSE.factor));
      } catch (error) {
        this.error = asBeltError(error);
        pauseMs = Math.min(everyMs, RETRY_MAX_MS);
      }
      this.#deadline = Date.now() + pauseMs + slowMs;
      if (signal.aborted) return;
      onResult();
      await this.#pause.wait(this.#isRefreshDue ? REFRESH_MS : pauseMs);
    }
  }
}
