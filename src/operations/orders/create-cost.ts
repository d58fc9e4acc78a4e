/** Estimates the hourly price of new machines, and the API calls and time to create them under rate limits. */
import { currencyOf, DRIVERS, isBilled } from '../../../drivers/registry.ts';
import type { Estimate } from '../../concurrency/rate-limit.ts';
import type { OrderedMachine } from '../../machines/machine.ts';
import type { ResolvedSize } from '../../provision/sizes.ts';
import { compressNames } from '../../range/compress.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { ResolvedRequest } from './create-request.ts';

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

/** The hourly price of some of a request's machines, or null if the cloud does not report it. */
export async function totalPrice(
  ws: WorkspaceView,
  { driver, size, ask }: ResolvedRequest,
  machines: readonly OrderedMachine[],
): Promise<number | null> {
  if (machines.length === 0) return 0;

  const regions = machines.map(({ region }) => region);
  const priceOf = await pricesOf(ws, driver.name, ask.spot, [size], regions);
  const prices = regions.map((region) => priceOf(size, region));
  return prices.every((price) => price !== null) ? prices.reduce((sum, price) => sum + price, 0) : null;
}

export function describePrice(driver: string, price: number | null): string {
  if (price === null) return 'an unknown price';
  const currency = currencyOf(driver);
  return `${price.toFixed(3)}${currency === '' || currency === driver ? '' : ` ${currency}`} per hour`;
}

export function describeMachines(machines: readonly { readonly name: string }[]): string {
  const names = compressNames(machines.map(({ name }) => name));
  return machines.length === 1 ? `machine ${names}` : `${machines.length} machines ${names}`;
}

/** Reports what the request's machines can cost beyond their hourly price. */
export function reportExtraCharge(ws: WorkspaceView, { driver, size, options }: ResolvedRequest): void {
  const charge = DRIVERS[driver.name]?.extraCharge?.(size.type, options) ?? null;
  if (charge !== null) ws.tell('price', charge);
}
