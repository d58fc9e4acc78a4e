/**
 * The one place where a call to a cloud is repeated. SDKs' own retries are off: they multiply calls and hide
 * throttling. What to do next is a pure decision of the error, the attempt and chance; a call whose effect is unknown
 * is looked up by the caller before it is made again.
 */
import { waitingFor } from './trace.ts';
import { type BeltError, isBeltError } from '../errors.ts';
import { realPace, type Pace } from './clock.ts';

export interface RetryPolicy {
  /** Tries altogether, the first included. */
  readonly attempts: number;
  /** The first wait's upper bound, milliseconds; it doubles each time. */
  readonly baseMs: number;
  readonly capMs: number;
  /** All waits of one call together, milliseconds. */
  readonly budgetMs: number;
  /** The limit for an unavailable cloud, including the failed calls, ms. Throttling is waited for as the cloud says. */
  readonly downMs: number;
}

/**
 * Enough to sit out a throttled minute or a restarting API; throttling that says how long has no cap of its own but the
 * budget.
 */
export const CLOUD_RETRY: RetryPolicy = {
  attempts: 10,
  baseMs: 500,
  capMs: 20_000,
  budgetMs: 900_000,
  downMs: 900_000,
};

/** For lists that say who is down: others that answer are not kept waiting. */
export const LOOK_RETRY: RetryPolicy = { ...CLOUD_RETRY, downMs: 5_000 };

/**
 * How long to wait before the next try, milliseconds, or null to give up. `chance` is in [0, 1). What the other side
 * asked for is kept, with up to a tenth more, so that many callers do not come back at once; otherwise "full jitter"
 * over an exponential bound (aws.amazon.com/blogs/architecture/exponential-backoff-and-jitter).
 */
export function nextWaitMs(
  policy: RetryPolicy,
  error: BeltError,
  attempt: number,
  spentMs: number,
  chance: number,
): number | null {
  if (!error.retryable || attempt >= policy.attempts) return null;
  const bound = Math.min(policy.capMs, policy.baseMs * 2 ** (attempt - 1));
  const waitMs =
    error.retryAfterMs === undefined
      ? Math.round(bound * (0.5 + chance / 2))
      : Math.round(error.retryAfterMs * (1 + chance / 10));
  return spentMs + waitMs > (error.code === 'driver_unavailable' ? policy.downMs : policy.budgetMs) ? null : waitMs;
}

export interface RetryPorts {
  readonly pace?: Pace | undefined;
  readonly random?: (() => number) | undefined;
  readonly policy?: RetryPolicy | undefined;
  /** Told before each wait. */
  readonly onRetry?: (error: BeltError, waitMs: number, attempt: number) => void;
}

/** How often, and how long, one thing is tried again. */
export class Attempts {
  readonly #ports: RetryPorts;
  #attempt = 1;
  #spentMs = 0;

  constructor(ports: RetryPorts = {}) {
    this.#ports = ports;
  }

  /** The number of the try, from 1. */
  get attempt(): number {
    return this.#attempt;
  }

  /** Waits until the next try; false, and at once, where there shall be none. */
  async another(error: BeltError, signal: AbortSignal, { tookMs = 0 } = {}): Promise<boolean> {
    if (error.code === 'driver_unavailable') this.#spentMs += tookMs;
    const { pace = realPace, random = Math.random, policy = CLOUD_RETRY, onRetry } = this.#ports;
    const waitMs = nextWaitMs(policy, error, this.#attempt, this.#spentMs, random());
    if (waitMs === null) return false;
    onRetry?.(error, waitMs, this.#attempt);
    this.#attempt += 1;
    this.#spentMs += waitMs;
    await waitingFor('the next attempt', pace.sleep(waitMs, signal));
    return true;
  }

  /** After a try that brought something: the tries count anew, the time does not. */
  renew(): void {
    this.#attempt = 1;
  }
}

/**
 * Runs `call` until it succeeds, fails for good or the policy gives up; then the last error is thrown. `call` throws
 * `BeltError`s, whose `retryable` decides, and is given the number of the attempt, from 1.
 */
export async function withRetry<T>(
  call: (attempt: number) => Promise<T>,
  signal: AbortSignal,
  ports: RetryPorts = {},
): Promise<T> {
  const attempts = new Attempts(ports);
  for (;;) {
    // A call takes real time, even if a test's pace shortens the waits.
    const began = realPace.now();
    try {
      return await call(attempts.attempt);
    } catch (error) {
      if (
        !isBeltError(error) ||
        signal.aborted ||
        !(await attempts.another(error, signal, { tookMs: realPace.now() - began }))
      )
        throw error;
    }
  }
}
