/** Hourly prices of groups and their limits. Amounts in different currencies are never added or converted. Pure. */
import type { Group, Price } from './group.ts';
import type { DesiredState } from './observed-state.ts';
import { driverIn } from './providers.ts';

/** Hourly amounts by currency. */
export type Amounts = Readonly<Record<string, number>>;

/** Absorbs floating-point rounding. */
const EPSILON = 1e-6;

/** The price of one machine of the group in `place`. A machine on another driver gets the group's first price. */
export function priceAt({ prices = {}, pricePerHour }: Group, place: string): Price {
  return prices[driverIn(place) ?? ''] ?? Object.values(prices)[0] ?? { currency: '', perHour: pricePerHour };
}

export function addAmounts(all: readonly Amounts[]): Amounts {
  const sums: Record<string, number> = {};
  for (const [currency, amount] of all.flatMap((one) => Object.entries(one)))
    if (amount > 0) sums[currency] = (sums[currency] ?? 0) + amount;
  return sums;
}

/** The known price of one machine of the group in each of `places`. */
export function costAt(group: Group, places: readonly string[]): Amounts {
  return addAmounts(
    [...Map.groupBy(places, (place) => place)].map(([place, { length }]) => {
      const { currency, perHour } = priceAt(group, place);
      return { [currency]: length * (perHour ?? 0) };
    }),
  );
}

/** The most that `count` machines of the group can cost in each currency. */
export function highestCost(group: Group, count: number): Amounts {
  const { regions, layout, spread } = group;
  const evenShare = spread === 'prefer' ? count : Math.ceil(count / regions.length);
  // The successor of a manager exceeds the layout, and can be in any of its regions.
  const successors = Math.max(0, count - group.count);
  const shares = regions.map((region, at) => ({
    ...priceAt(group, region),
    max: layout?.[at] === undefined ? evenShare : layout[at] + successors,
  }));
  const left = new Map<string, number>();
  return addAmounts(
    shares
      .toSorted((a, b) => (b.perHour ?? 0) - (a.perHour ?? 0))
      .map(({ currency, perHour, max }) => {
        const unplaced = left.get(currency) ?? count;
        left.set(currency, Math.max(0, unplaced - max));
        return { [currency]: Math.min(unplaced, max) * (perHour ?? 0) };
      }),
  );
}

/** The limit that an amount exceeds, as `1.5` or `1.5 EUR`. Null if it exceeds none. */
export function exceededLimit(
  { priceMax, priceLimits }: Pick<DesiredState, 'priceMax' | 'priceLimits'>,
  currency: string,
  amount: number,
): string | null {
  const limit = priceLimits?.[currency] ?? priceMax;
  if (limit === null || amount <= limit + EPSILON) return null;
  return priceMax === null ? `${limit} ${currency}` : String(limit);
}

/** Whether `limits.price` allows every group to have `countOf(group)` machines of its most expensive size. */
export function isAffordable(desired: DesiredState, countOf: (group: Group) => number): boolean {
  const total = addAmounts(desired.groups.map((group) => highestCost(group, countOf(group))));
  return Object.entries(total).every(([currency, amount]) => exceededLimit(desired, currency, amount) === null);
}

/** Formats amounts as `0.012 EUR + 0.036 USD`. */
export const formatAmounts = (amounts: Amounts): string =>
  Object.entries(amounts)
    .map(([currency, amount]) => `${amount.toFixed(3)} ${currency}`.trim())
    .join(' + ');
