/** Finds droplets after a lost response. Create calls are not idempotent, so a retry must first check what exists. */
import type { Pace } from '../../src/concurrency/clock.ts';
import { eachOf } from '../../src/concurrency/fan-out.ts';
import { failureIn, isBeltError } from '../../src/errors.ts';
import type { Created } from '../../src/provision/driver.ts';
import type { Droplet } from './responses.ts';
import type { DigitalOceanApi } from './api.ts';
import { orderTag } from './tags.ts';

/** The number of lookups and their interval. Tags can lag behind the droplet. */
const LOOKUPS = 3;
export const LOOKUP_GAP_MS = 2_000;
/** A gateway times out long before the call ends, so its droplets can appear this late. */
const LATE_MS = 30_000;

interface OrderContext {
  readonly api: DigitalOceanApi;
  readonly orderId: string;
  readonly pace: Pace;
}

/** Returns the order's existing droplets by name. Tags can lag after a crashed run, as after a lost response. */
export async function findExistingDroplets(
  { api, orderId, pace }: OrderContext,
  isResumed: boolean,
  signal: AbortSignal,
): Promise<Map<string, Droplet>> {
  // An order's tag is created with its first droplet, and counts droplets that no list has yet.
  if (!isResumed && (await api.tagged(orderTag(orderId), signal)) === null) return new Map();
  let droplets: Droplet[] = [];
  for (let n = 0; n < LOOKUPS; n += 1) {
    await pace.sleep(LOOKUP_GAP_MS, signal);
    droplets = await api.dropletsByTag(orderTag(orderId), signal);
    if (droplets.length >= ((await api.tagged(orderTag(orderId), signal)) ?? 0)) break;
  }
  const existing = new Map<string, Droplet>();
  for (const droplet of droplets) if (!existing.has(droplet.name)) existing.set(droplet.name, droplet);
  return existing;
}

/** Finds the named droplets by order tag, then by name if the tag does not list them yet. */
export async function lookUp(
  names: readonly string[],
  { api, orderId, pace }: OrderContext,
  signal: AbortSignal,
): Promise<Droplet[]> {
  const found = new Map<string, Droplet>();
  for (let n = 0; n < LOOKUPS && found.size < names.length; n += 1) {
    await pace.sleep(LOOKUP_GAP_MS, signal);
    for (const droplet of await api.dropletsByTag(orderTag(orderId), signal))
      if (names.includes(droplet.name)) found.set(droplet.name, droplet);
  }
  for (const name of names) {
    if (found.has(name)) continue;
    const byName = (await api.dropletsByName([name], signal)).find((droplet) =>
      droplet.tags.includes(orderTag(orderId)),
    );
    if (byName !== undefined) found.set(name, byName);
  }
  return [...found.values()];
}

/** Yields the created droplets. After a lost response, finishes by removing duplicates that appeared late. */
export async function* withoutDuplicates(
  results: AsyncIterable<Created>,
  hasLostResponse: () => boolean,
  { api, orderId, pace }: OrderContext,
  signal: AbortSignal,
): AsyncIterable<Created> {
  const reported = new Map<string, string | null>();
  for await (const one of results) {
    if ('failed' in one) reported.set(one.failed, null);
    else reported.set(one.name, one.id);
    yield one;
  }
  if (!hasLostResponse()) return;
  await pace.sleep(LATE_MS, signal);
  const all = await api.dropletsByTag(orderTag(orderId), signal);
  const late = all.filter(({ name, id }) => reported.has(name) && reported.get(name) !== String(id));
  // A failed removal must not fail the created machines. `belt doctor` finds the leftovers.
  await eachOf(late, ({ id }) => api.destroy(String(id), signal)).catch((error: unknown) => {
    if (isBeltError(error, 'interrupted')) throw error;
  });
}

/**
 * Looks for a resource after its create call failed with `error`. Another run, or a call whose response was lost, may
 * have created it, and it can be listed late. Throws `error` if `find` returns nothing.
 */
export async function findAfterFailedCreate<T>(
  error: unknown,
  find: () => Promise<T | undefined>,
  pace: Pace,
  signal: AbortSignal,
): Promise<T> {
  const lookups = failureIn(error).code === 'driver' ? LOOKUPS : 1;
  for (let attempt = 1; ; attempt += 1) {
    const found = await find();
    if (found !== undefined) return found;
    if (attempt === lookups) throw error;
    await pace.sleep(LOOKUP_GAP_MS, signal);
  }
}
