/**
 * Resolves a group to what its providers offer: a create request and a price for each driver and size.
 *
 * A machine is tagged with its offer's hash, and `observe.ts` maps every current hash to the group's,
 * so the planner sees one specification. If any group selects a
 * driver, `choice.drivers` is set and all places are written `driver:region`. `workspace/provider-outage.ts` then
 * limits the time of each query. `planning/groups/outages.ts` marks the members of a provider or region that is down,
 * which no stage may destroy.
 */
import { currencyOf, DRIVERS } from '../../../drivers/registry.ts';
import { isBeltError } from '../../errors.ts';
import type { Machine, OrderedMachine } from '../../machines/machine.ts';
import type { Capacity, GroupContext, Price } from '../../planning/groups/group.ts';
import {
  ANY_SIZE,
  groupDrivers,
  imageOn,
  namesDriver,
  regionsOn,
  sizesOn,
  withoutDriver,
} from '../../planning/groups/providers.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import { type ResolvedSize, resolveSize } from '../../provision/sizes.ts';
import { isTolerated, queryProvider, spansProviders } from '../../workspace/provider-outage.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { pricesOf } from '../orders/create-cost.ts';
import { type ResolvedRequest, resolveCreateRequests } from '../orders/create-request.ts';
import { lastKnownPrice } from './provider-state.ts';
import { markOf } from '../lifecycle/set-up.ts';

/** One of a group's sizes on one of its drivers. */
export interface Offer {
  readonly driver: string;
  /** The hash of the machine specification. A machine with the hash of any offer of its group is up to date. */
  readonly mark: string;
  /** The create request, with one machine per region. Null while the provider is unavailable. */
  readonly asked: ResolvedRequest | null;
}

/** A group on one of its drivers. */
export interface Supply {
  readonly driver: string;
  readonly offers: readonly Offer[];
  /** The hourly price of the most expensive size in the most expensive region. */
  readonly perHour: number | null;
  /** Why the provider is unavailable. */
  readonly outage?: string;
}

export interface Tolerance {
  /** The sizes that may have been withdrawn. If there are any, so may the image. */
  readonly withdrawn: readonly string[];
  /** Whether a failure of the provider is returned instead of thrown. */
  readonly outage: boolean;
}

/** `entry` must have its defaults. Throws `usage` or `config` for what the provider lacks, and driver errors. */
export async function readSupply(
  ws: Workspace,
  [name, entry]: readonly [string, GroupEntry],
  driver: string,
  tolerance: Tolerance,
): Promise<Supply> {
  const [sizes, regions] = [sizesOn(entry, driver), regionsOn(entry, driver)];
  const offersOf = (asks: readonly ResolvedRequest[]): Offer[] =>
    sizes.map((size, at) => ({ driver, mark: markOf(entry, driver, size), asked: asks[at] ?? null }));
  const read = async (on: Workspace): Promise<Supply> => {
    const words = {
      driver: namesDriver(entry) ? driver : undefined,
      spot: entry.spot && (!namesDriver(entry) || DRIVERS[driver]?.hasSpot === true),
      image: imageOn(entry, driver),
      region: regions.join(),
      timeout: '10m',
      willOrder: ws.command === 'apply',
      ranges: [`m[1:${regions.length}]`],
    };
    const asks = await resolveCreateRequests(on, words, sizes, tolerance.withdrawn);
    const offered = asks.filter(({ withdrawn }) => withdrawn === undefined);
    const priced = (offered.length > 0 ? offered : asks).map(({ size }) => size);
    return {
      driver,
      offers: offersOf(asks.map((asked) => ({ ...asked, usesPrepared: entry.prepare }))),
      perHour: await highestPrice(on, driver, entry, priced),
    };
  };
  if (!tolerance.outage) return read(ws);
  try {
    if (!spansProviders(ws)) return await read(ws);
    // A prompt for consent must not count against the time limit.
    await ws.driver(driver);
    return await queryProvider(ws, driver, (signal) => read(ws.with({}, { signal })));
  } catch (error) {
    if (!isTolerated(ws, error)) throw error;
    return { driver, offers: offersOf([]), perHour: await lastKnownPrice(ws, name, driver), outage: error.message };
  }
}

/** Adds the region to a bare zone, such as `eu-west-1a`. */
export function withRegion(driver: string, place: string): string {
  const region = DRIVERS[driver]?.regionOfZone?.(place) ?? null;
  return region === null ? place : `${region}/${place}`;
}

/** The highest hourly price of one machine across the sizes and regions, or null if one is unknown. */
async function highestPrice(
  ws: Workspace,
  driver: string,
  entry: GroupEntry,
  sizes: readonly ResolvedSize[],
): Promise<number | null> {
  const regions = regionsOn(entry, driver).map((place) => withRegion(driver, place).split('/')[0] ?? '');
  const priceOf = await pricesOf(ws, driver, entry.spot, sizes, regions);
  const prices = sizes.flatMap((size) => regions.map((region) => priceOf(size, region)));
  return prices.includes(null) ? null : Math.max(0, ...prices.map(Number));
}

type Prices = Pick<GroupContext, 'prices' | 'pricePerHour'>;

export function pricesFrom(supplies: readonly Pick<Supply, 'driver' | 'perHour'>[]): Prices {
  const all = supplies.map(({ driver, perHour }): [string, Price] => [
    driver,
    { currency: currencyOf(driver), perHour },
  ]);
  const isKnown = all.every(([, { currency, perHour }]) => perHour !== null && currency === all[0]?.[1].currency);
  return {
    prices: Object.fromEntries(all),
    pricePerHour: isKnown ? Math.max(...supplies.map(({ perHour }) => perHour ?? 0)) : null,
  };
}

/** The prices of a removed group, whose machines cost money until they are destroyed. */
export async function formerPrices(
  ws: Workspace,
  name: string,
  entry: GroupEntry,
  configured: string,
): Promise<Prices> {
  const read = async (driver: string): Promise<number | null> => {
    if (spansProviders(ws)) return lastKnownPrice(ws, name, driver);
    try {
      const types = await (await ws.driver(driver)).types(ws.signal);
      const sizes = sizesOn(entry, driver).map((size) => resolveSize(types, size, []));
      return await highestPrice(ws, driver, entry, sizes);
    } catch (error) {
      // The cloud may no longer offer the size.
      if (isBeltError(error) && !ws.signal.aborted) return null;
      throw error;
    }
  };
  const prices: Pick<Supply, 'driver' | 'perHour'>[] = [];
  for (const driver of groupDrivers(entry, configured)) prices.push({ driver, perHour: await read(driver) });
  return pricesFrom(prices);
}

/** The offers that can be ordered now, in the order in which they are tried. */
export function orderable(offers: readonly Offer[]): (Offer & { readonly asked: ResolvedRequest })[] {
  return offers.flatMap(({ asked, ...rest }) =>
    asked === null || asked.withdrawn !== undefined ? [] : { ...rest, asked },
  );
}

export function orderedAt(name: string, place: string): OrderedMachine {
  const [region = '', zone = null] = withoutDriver(place).split('/');
  return { name, region, zone };
}

/** What every new machine of the group has at least. Null if that is unknown for one of its sizes. */
export function capacityOf(offers: readonly Offer[]): Capacity | null {
  const asks = orderable(offers).map(({ asked }) => asked);
  const cpus = Math.min(...asks.map(({ vcpus }) => vcpus ?? 0));
  const memoryMb = Math.min(...asks.map(({ size }) => size.memoryMb ?? 0));
  if (asks.length === 0 || cpus === 0 || memoryMb === 0) return null;
  return { cpus, memoryBytes: memoryMb * 2 ** 20, architecture: asks[0]?.isArm === true ? 'aarch64' : 'x86_64' };
}

/** The first offer that a machine without a specification tag satisfies. */
export function fittingOffer({ size, memoryMb }: Machine, offers: readonly Offer[]): Offer | undefined {
  const isSuitable = ({ asked }: Offer): boolean => {
    if (asked === null || asked.withdrawn !== undefined || asked.size.type === ANY_SIZE) return true;
    const mostMb = asked.size.memoryMb ?? 0;
    return memoryMb !== null && memoryMb >= (asked.minMemoryMb ?? mostMb) && memoryMb <= mostMb;
  };
  return offers.find(({ asked }) => asked?.size.type === size) ?? offers.find(isSuitable);
}

/** The size that a machine was created with, if it has been resized to none of the group's sizes. */
export function resizedFrom(
  { size, memoryMb }: Machine,
  mark: string | undefined,
  offers: readonly Offer[],
): string | undefined {
  const own = offers.find((offer) => offer.mark === mark)?.asked;
  if (own == null || offers.some(({ asked }) => asked?.size.type === size || asked?.size.type === ANY_SIZE))
    return undefined;
  const { size: asked, minMemoryMb = null, withdrawn, followsStock } = own;
  // If the machine's type was withdrawn, an amount of memory now resolves to a larger type or to none.
  const isEnough =
    minMemoryMb !== null &&
    (memoryMb === null || (memoryMb >= minMemoryMb && (followsStock || memoryMb <= (asked.memoryMb ?? 0))));
  if (isEnough || withdrawn !== undefined) return undefined;
  // The cheapest sufficient type may have changed to another with about the same memory.
  const ratio = (memoryMb ?? 1) / (asked.memoryMb ?? memoryMb ?? 1);
  return ratio > 1.4 || ratio < 0.7 ? asked.type : undefined;
}
