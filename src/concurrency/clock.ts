/** Injectable time and randomness, so that tests can simulate hours and run hundreds of agents in one process. */
import { currentTracer } from './trace.ts';
import { BeltError } from '../errors.ts';

export interface Clock {
  /** Wall-clock time in ms since 1970. Used to validate certificates. */
  now(): number;
  /** Monotonic time in ms. Used to measure waits and ages. */
  monotonic(): number;
  /** Calls `callback` once after `ms`, and returns a cancel function. The timer does not keep the process alive. */
  after(ms: number, callback: () => void): () => void;
}

/** Uniform in [0, 1). Only for jitter. Keys, ids and tokens come from node:crypto. */
export type Random = () => number;

/** The maximum delay of a Node.js timer, in ms. Longer waits fire early, so callers must recheck the time. */
const TIMER_MS_MAX = 2_147_483_647;

/** Monotonic time in ms, for startup code. Loading `performance` would add a thirtieth to a list command's cost. */
export const monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** `toISOString` for the years 1000 to 9999. Workers use it because V8's version loads 1 MB of time zone data. */
export function isoTime(ms: number): string {
  const at = new Date(ms);
  const pad = (part: number): string => String(part).padStart(2, '0');
  const day = [at.getUTCFullYear(), at.getUTCMonth() + 1, at.getUTCDate()].map(pad).join('-');
  const time = [at.getUTCHours(), at.getUTCMinutes(), at.getUTCSeconds()].map(pad).join(':');
  return `${day}T${time}.${String(at.getUTCMilliseconds()).padStart(3, '0')}Z`;
}

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: monotonicMs,
  after: (ms, callback) => {
    const timer = setTimeout(callback, Math.min(Math.max(0, ms), TIMER_MS_MAX));
    timer.unref();
    return () => clearTimeout(timer);
  },
};

/** Aborts with `signal` or after `ms` of real time. For external calls, which a simulated clock cannot end. */
export function within(ms: number, signal: AbortSignal): AbortSignal {
  // Unlike `AbortSignal.timeout`, this has a reason that names the duration.
  const timeout = new AbortController();
  setTimeout(() => timeout.abort(new DOMException(`timed out after ${ms} ms`, 'TimeoutError')), ms).unref();
  const limited = AbortSignal.any([signal, timeout.signal]);
  currentTracer()?.limit(ms, { outer: signal, timer: timeout.signal, limited });
  return limited;
}

/** Whether a time limit has aborted `signal`, and not the user. */
export const hasTimedOut = (signal: AbortSignal | undefined): boolean => signal?.reason?.name === 'TimeoutError';

/** Resolves after `ms`, or at once when `signal` fires. */
export function pause(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const end = (): void => {
      cancel();
      signal.removeEventListener('abort', end);
      resolve();
    };
    const cancel = clock.after(ms, end);
    signal.addEventListener('abort', end, { once: true });
  });
}

/** An injectable clock and sleep, so that tests can simulate hours instantly. */
export interface Pace {
  now(): number;
  /** Resolves after `ms`, or rejects with the signal's reason if it aborts. */
  sleep(ms: number, signal: AbortSignal): Promise<void>;
}

/** The real clock. */
export const realPace: Pace = {
  now: () => Date.now(),
  sleep: (ms, signal) =>
    new Promise((resolve, reject) => {
      if (signal.aborted) return reject(interruption(signal));
      const timer = setTimeout(done, Math.max(0, ms));
      function done(): void {
        signal.removeEventListener('abort', aborted);
        resolve();
      }
      function aborted(): void {
        clearTimeout(timer);
        reject(interruption(signal));
      }
      signal.addEventListener('abort', aborted, { once: true });
    }),
};

/** Returns the error for a wait that `signal` aborted. */
export function interruption(signal: AbortSignal): BeltError {
  return signal.reason instanceof BeltError
    ? signal.reason
    : new BeltError('interrupted', 'Interrupted', { cause: signal.reason });
}

/** Makes `promise` abortable. Rejects with `toError` ({@link interruption} by default) if `signal` aborts first. */
export async function untilAborted<T>(
  promise: Promise<T>,
  signal: AbortSignal,
  toError: (signal: AbortSignal) => BeltError = interruption,
): Promise<T> {
  let onAbort = (): void => undefined;
  const abortPromise = new Promise<never>((_resolve, reject) => {
    onAbort = () => reject(toError(signal));
    if (signal.aborted) onAbort();
    else signal.addEventListener('abort', onAbort, { once: true });
  });
  try {
    return await Promise.race([promise, abortPromise]);
  } finally {
    signal.removeEventListener('abort', onAbort);
  }
}
