/**
 * Calls to one region of a cloud.
 *
 * A query with `LOOK_RETRY` gives up when the region has been silent for some seconds. A page of a long list may take
 * longer, so a small second request decides whether the region is silent or only slow. After such a failure, calls to a
 * silent region fail at once, and calls to a region that returned errors are not retried.
 */
import { allowManyListeners } from '../concurrency/shared-signal.ts';
import { realPace, untilAborted } from '../concurrency/clock.ts';
import { CLOUD_RETRY, LOOK_RETRY, type RetryPorts, withRetry } from '../concurrency/retry.ts';
import { BeltError, isBeltError } from '../errors.ts';
import type { RegionFacts } from './outages.ts';

/** A region that the cluster does not use returns empty lists, so it gets less time, ms. */
const SILENCE_MS = { used: 10_000, unused: 4_000 } as const;
const REMEMBER_MS = 120_000;
const TICK_MS = 250;
/** The `reason` of a timeout. */
const SILENT = 'RegionSilent';

export interface RegionApi {
  /** The cloud's name in messages. */
  readonly cloud: string;
  readonly region: string;
  readonly options: RegionFacts & { readonly region?: string | undefined };
  /** Waits for the credentials, which may require a prompt. That time is not the region's. */
  readonly login?: (signal: AbortSignal) => Promise<unknown>;
  /** Sends a small request. */
  readonly ping?: (signal: AbortSignal) => Promise<unknown>;
}

type Call<T> = (signal: AbortSignal) => Promise<T>;

/** Runs a call that is safe to repeat. */
export async function callRegion<T>(api: RegionApi, call: Call<T>, signal: AbortSignal, retry: RetryPorts): Promise<T> {
  const { outages } = api.options;
  const known = outages?.of(api.region);
  if (known?.reason === SILENT) throw known;

  const { policy = CLOUD_RETRY } = retry;
  const isLook = policy === LOOK_RETRY;
  const attempt = (): Promise<T> => (isLook ? unlessSilent(api, call, signal) : call(signal));
  try {
    const result = await withRetry(attempt, signal, { ...retry, policy: known ? { ...policy, downMs: 0 } : policy });
    outages?.end(api.region);
    return result;
  } catch (error) {
    if (isLook && isBeltError(error, 'driver_unavailable')) outages?.add(api.region, error, REMEMBER_MS);
    throw error;
  }
}

async function unlessSilent<T>(api: RegionApi, call: Call<T>, signal: AbortSignal): Promise<T> {
  const ended = new AbortController();
  const silence = new AbortController();
  awaitSilence(api, ended.signal).then(
    (error) => error && silence.abort(error),
    // The call has ended, or reports the failed login itself.
    () => undefined,
  );

  try {
    return await untilAborted(call(allowManyListeners(AbortSignal.any([signal, silence.signal]))), silence.signal);
  } catch (error) {
    throw silence.signal.aborted ? silence.signal.reason : error;
  } finally {
    ended.abort();
  }
}

/** Resolves with the error when the time limit has passed, or with null if the region has answered a ping. */
async function awaitSilence(
  { cloud, region, options, login, ping }: RegionApi,
  signal: AbortSignal,
): Promise<BeltError | null> {
  await idle(SILENCE_MS.unused / 2, signal);
  await login?.(signal);

  const { recorded = [] } = options;
  const isUsed = recorded.length === 0 || region === options.region || recorded.includes(region);
  const limitMs = isUsed ? SILENCE_MS.used : SILENCE_MS.unused;
  await idle((limitMs - SILENCE_MS.unused) / 2, signal);

  let hasAnswered = false;
  const note = (error?: unknown): void => {
    hasAnswered = !isBeltError(error, 'driver_unavailable');
  };
  if (isUsed) ping?.(signal).then(() => note(), note);
  await idle(limitMs / 2, signal);

  if (hasAnswered) return null;
  return new BeltError('driver_unavailable', `${cloud} in ${region} did not respond within ${limitMs / 1000}s`, {
    reason: SILENT,
    retryAfterMs: REMEMBER_MS,
  });
}

/** Sleeps in steps, so that the time in which this process was busy or suspended hardly counts. */
async function idle(ms: number, signal: AbortSignal): Promise<void> {
  for (let slept = 0; slept < ms; slept += TICK_MS) await realPace.sleep(TICK_MS, signal);
}
