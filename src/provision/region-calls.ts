/**
 * Calls to one region of a cloud.
 *
 * A query with `LOOK_RETRY` gives up when the region has given no usable answer for some seconds. One reply may take
 * longer, so a small second request decides whether the region is down or only slow. After such a failure, calls to a
 * silent region fail at once, and calls to a region that returned errors are not retried.
 */
import { monotonicMs, realPace, untilAborted } from '../concurrency/clock.ts';
import { CLOUD_RETRY, LOOK_RETRY, type RetryPorts, withRetry } from '../concurrency/retry.ts';
import { BeltError, isBeltError } from '../errors.ts';
import { asOutage, isRegionFailure, type RegionFacts, REMEMBER_MS } from './outages.ts';

/** A region that the cluster does not use returns empty lists, so it gets less time, ms. */
const DEADLINE_MS = { used: 10_000, unused: 4_000 } as const;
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
  readonly ping: (signal: AbortSignal) => Promise<unknown>;
}

type Call<T> = (signal: AbortSignal) => Promise<T>;

/** What has happened since a query began. */
interface Progress {
  readonly beganMs: number;
  lastError?: BeltError;
  /** Whether the region has answered another request. */
  isAlive: boolean;
}

/** Runs a call that is safe to repeat. */
export async function callRegion<T>(api: RegionApi, call: Call<T>, signal: AbortSignal, retry: RetryPorts): Promise<T> {
  const { outages } = api.options;
  const known = outages?.of(api.region);
  if (known?.reason === SILENT) throw known;

  const { policy = CLOUD_RETRY } = retry;
  const isLook = policy === LOOK_RETRY;
  const ports = { ...retry, policy: known ? { ...policy, attempts: 1 } : policy };
  try {
    const result = await (isLook ? look(api, call, signal, ports) : withRetry(() => call(signal), signal, ports));
    outages?.noteAnswer(api.region);
    return result;
  } catch (error) {
    if (!isRegionFailure(error)) throw error;
    const isRegional = known !== undefined || (isLook && outages?.isSingledOut(api.region) === true);
    const judged = isRegional ? asOutage(error) : error;
    if (isLook && judged.code === 'driver_unavailable') outages?.add(api.region, judged, REMEMBER_MS);
    throw judged;
  }
}

async function look<T>(api: RegionApi, call: Call<T>, signal: AbortSignal, retry: RetryPorts): Promise<T> {
  const progress: Progress = { beganMs: monotonicMs(), isAlive: false };
  const ended = new AbortController();
  const down = new AbortController();
  awaitOutage(api, progress, ended.signal).then(
    (error) => error && down.abort(error),
    // The call has ended, or reports the failed login itself.
    () => undefined,
  );

  const limit = AbortSignal.any([signal, down.signal]);
  const onRetry = (error: BeltError): void => {
    progress.lastError = error;
  };
  const run = (): Promise<T> => withRetry(() => call(limit), limit, { ...retry, onRetry });
  // A request that times out in a working region has used up the time for retries.
  const runAgain = (error: unknown): Promise<T> =>
    progress.isAlive && isBeltError(error, 'driver_unavailable') ? run() : Promise.reject(error);
  try {
    return await untilAborted(run().catch(runAgain), down.signal);
  } catch (error) {
    if (signal.aborted && !progress.isAlive && progress.lastError === undefined)
      api.options.outages?.noteAbandoned(api.region, progress.beganMs);
    throw down.signal.aborted ? down.signal.reason : error;
  } finally {
    ended.abort();
  }
}

/** Resolves with the outage when the deadline has passed, or with null if the region has answered anything. */
async function awaitOutage(api: RegionApi, progress: Progress, signal: AbortSignal): Promise<BeltError | null> {
  const { cloud, region, options, login, ping } = api;
  const { recorded = [], outages } = options;
  // An abandoned query shortens the wait before the ping. The ping always gets its whole time.
  const waitedMs = outages?.waitedMs(region) ?? 0;
  const beforeLoginMs = Math.max(0, DEADLINE_MS.unused / 2 - waitedMs);
  await idle(beforeLoginMs, signal);
  await login?.(signal);

  const isUsed = recorded.length === 0 || region === options.region || recorded.includes(region);
  const limitMs = isUsed ? DEADLINE_MS.used : DEADLINE_MS.unused;
  await idle(limitMs / 2 - waitedMs - beforeLoginMs, signal);

  // A role may lack the right to the ping, but a refusal also shows that the region is not silent.
  const note = (error?: unknown): void => {
    progress.isAlive = !(isBeltError(error) && error.retryable);
  };
  if (progress.lastError === undefined) ping(signal).then(() => note(), note);
  await idle(limitMs / 2, signal);

  for (;;) {
    if (progress.isAlive || outages?.hasAnsweredSince(region, progress.beganMs)) return null;
    const { lastError } = progress;
    if (lastError === undefined) break;
    // A throttled account is waited for as the cloud says.
    if (lastError.code !== 'driver_throttled' || outages?.isSingledOut(region)) return asOutage(lastError);
    await idle(TICK_MS, signal);
  }
  return new BeltError('driver_unavailable', `${cloud} in ${region} did not respond within ${limitMs / 1000}s`, {
    reason: SILENT,
    retryAfterMs: REMEMBER_MS,
  });
}

/** Sleeps in steps, so that the time in which this process was busy or suspended hardly counts. */
async function idle(ms: number, signal: AbortSignal): Promise<void> {
  for (let slept = 0; slept < ms; slept += TICK_MS) await realPace.sleep(TICK_MS, signal);
}
