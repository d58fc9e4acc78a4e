/** Estimates the hourly price of new machines, and the API calls and time to create them under rate limits. */
import { DRIVERS, isBilled } from '../../../drivers/registry.ts';
import type { Estimate } from '../../concurrency/rate-limit.ts';
import type { OrderedMachine } from '../../machines/machine.ts';
import type { ResolvedSize } from '../../provision/sizes.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** Shorter estimates are not shown, ms. */
const MIN_SHOWN_MS = 5_000;

/** Estimates calls and time under the rate limits of `driver` with its `options`. Null if it has no limits. */
export async function estimateOf(
  driver: string,
  options: Record<string, unknown>,
  machines: readonly OrderedMachine[],
): Promise<Estimate | null> {
  const estimate = DRIVERS[driver]?.estimate;
  return estimate === undefined || machines.length === 0 ? null : estimate(options as never, machines);
}

/** Formats an estimate, such as `at least 2m5s because of the cloud's rate limits`. Null if it is negligible. */
export function formatMinDuration(estimate: Estimate | null): string | null {
  if (estimate === null || estimate.leastMs < MIN_SHOWN_MS) return null;
  const seconds = Math.ceil(estimate.leastMs / 1000);
  return `at least ${seconds < 60 ? '' : `${Math.floor(seconds / 60)}m`}${seconds % 60}s because of the cloud's rate limits`;
}

/** Returns the text for a missing price. It is empty for machines that no cloud bills for. */
export function unknownPrice(driver: string): string {
  return isBilled(driver) ? 'unknown' : '';
}

/** Returns the current hourly price of a size in a region, or null if the cloud does not report one. */
export type PriceOf = (size: ResolvedSize, region: string) => number | null;

/** Returns the sizes' prices, with one call per region for spot prices. A failed lookup leaves the price unknown. */
export async function pricesOf(
  ctx: WorkspaceView,
  driver: string,
  spot: boolean,
  sizes: readonly ResolvedSize[],
  regions: readonly string[],
): Promise<PriceOf> {
  const fetchSpotPrices = spot ? await ctx.beside(driver, 'spotPrices') : null;
  if (fetchSpotPrices === null) return ({ pricePerHour }) => pricePerHour;
  const prices = await fetchSpotPrices([...new Set(sizes.map(({ type }) => type))], [...new Set(regions)], ctx.signal);
  return ({ type }, region) => prices.get(`${region}/${type}`) ?? null;
}
