/** Keeps a provider or region that fails or hangs from stopping work on the rest of a cluster. */
import { usesOwnServers } from '../machines/driver-traits.ts';
import { untilAborted, within } from '../concurrency/clock.ts';
import { BeltError, isBeltError } from '../errors.ts';
import type { Machine } from '../machines/machine.ts';
import { ListedInPart } from '../provision/driver.ts';
import { driversInPlay, type Lister } from '../provision/fleet.ts';
import { clusterExists } from '../state/cluster.ts';
import type { WorkspaceView } from './workspace.ts';

/** The time limit of a query, and its growth per machine, because long lists are paged and rate-limited, ms. */
const QUERY_MS = { least: 30_000, each: 50 } as const;
/** A provider that failed is skipped for this multiple of the time that the failure took. */
const SKIP_FACTOR = 4;
/** Failures that are faster than this cost too little to skip the provider, ms. */
const SLOW_MS = 2_000;

/** Whether the error comes from a provider or its credentials, and not from an interruption or a missing consent. */
export const isProviderError = (error: unknown): error is BeltError =>
  isBeltError(error) &&
  (error.code.startsWith('driver') || ['config', 'timeout', 'outcome_unknown'].includes(error.code));

/** Whether this is an operation on groups that select their drivers, in a cluster that has several. */
export function spansProviders(ws: WorkspaceView): boolean {
  const { drivers } = ws.choice;
  if (drivers === undefined) return false;
  if (drivers.length > 1) return true;
  return clusterExists(ws.home, ws.clusterName) && driversInPlay(ws.cluster().state).some((one) => one !== drivers[0]);
}

/**
 * Whether an operation on groups does what it can despite this failure. It tolerates any outage. If there are other
 * providers, it also tolerates one that rejects its credentials or settings.
 */
export const isTolerated = (ws: WorkspaceView, error: unknown): error is BeltError =>
  !ws.signal.aborted && (isBeltError(error, 'driver_unavailable') || (isProviderError(error) && spansProviders(ws)));

/** Makes rounds treat the place of a failed change as unavailable for `forMs`, although it may still answer lists. */
export function skipPlace(ws: WorkspaceView, { driver, region }: Machine, error: BeltError, forMs: number): void {
  if (error.code === 'driver_unavailable') ws.outages(driver).addFailedChange(region, error, forMs);
  else ws.outages(driver).add(null, error, forMs);
}

interface QueryOptions {
  readonly signal?: AbortSignal;
  readonly leastMs?: number;
  /** The only region that the query concerns. Its failure says nothing about the others. */
  readonly region?: string | null;
}

/** Runs idempotent calls with a time limit. Rejects with `driver_unavailable` when the limit is reached. */
export async function queryProvider<T>(
  ws: WorkspaceView,
  driver: string,
  query: (signal: AbortSignal) => Promise<T>,
  { signal = ws.signal, leastMs = QUERY_MS.least, region = null }: QueryOptions = {},
): Promise<T> {
  // Existing hosts have no API, and generic.timeout limits the probe of each.
  if (usesOwnServers(driver)) return query(signal);
  const began = performance.now();
  const recent = ws.outages(driver).of(null);
  if (recent !== undefined) throw recent;
  const machines = clusterExists(ws.home, ws.clusterName) ? Object.keys(ws.cluster().state.machines).length : 0;
  const limitMs = leastMs + machines * QUERY_MS.each;
  const limit = within(limitMs, signal);
  try {
    return await untilAborted(query(limit), limit);
  } catch (cause) {
    if (signal.aborted || cause instanceof ListedInPart) throw cause;
    const error = limit.aborted
      ? new BeltError('driver_unavailable', `${driver} did not respond within ${Math.round(limitMs / 1000)}s`)
      : cause;
    const tookMs = performance.now() - began;
    if (isBeltError(error, 'driver_unavailable') && tookMs > SLOW_MS)
      ws.outages(driver).add(region, error, tookMs * SKIP_FACTOR);
    throw error;
  }
}

/** The drivers as sources of machine lists with a time limit. One with invalid settings fails only its own list. */
export async function isolatedListers(ws: WorkspaceView, names: readonly string[]): Promise<Lister[]> {
  await ws.settings();
  // A driver may prompt for consent, so they are opened one at a time.
  for (const name of names)
    await ws.driver(name).catch((error: unknown) => (isProviderError(error) ? null : Promise.reject(error)));
  return names.map((name) => ({
    name,
    list: (tag, signal, scope) =>
      queryProvider(ws, name, async (limit) => (await ws.driver(name)).list(tag, limit, scope), { signal }),
  }));
}
