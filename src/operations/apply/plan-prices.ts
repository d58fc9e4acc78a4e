/** The hourly prices of a plan, by currency. */
import { isBilled } from '../../../drivers/registry.ts';
import { type Group, ownersOf } from '../../planning/groups/group.ts';
import type { DesiredState, ObservedMember } from '../../planning/groups/observed-state.ts';
import { type Amounts, addAmounts, costAt, highestCost, priceAt } from '../../planning/groups/prices.ts';

export interface PlanPrices {
  /** The hourly price of all groups and load balancers. Null if a price is unknown, or the currencies differ. */
  readonly price: { readonly before: number; readonly after: number } | null;
  /** The known hourly prices. `highest` is the price with every group at its maximum, within `limits`. */
  readonly prices: readonly {
    readonly currency: string;
    readonly before: number;
    readonly after: number;
    readonly highest: number;
  }[];
  /** The groups with billed machines that `prices` leaves out, because their cloud reports no price. */
  readonly unpriced: readonly { readonly group: string; readonly driver: string }[];
}

type BeforeAndAfter<T> = { readonly before: T; readonly after: T };
type Placed = Pick<ObservedMember, 'name' | 'place'>;

export function planPrices(
  { groups, machinesMax, priceMax, priceLimits }: DesiredState,
  machines: BeforeAndAfter<readonly Placed[]>,
  balancers: BeforeAndAfter<Amounts>,
): PlanPrices {
  const owners = ownersOf(groups);
  const costOf = (all: readonly Placed[]): Amounts[] =>
    [...Map.groupBy(all, ({ name }) => owners.get(name))].map(([group, own]) =>
      group === undefined
        ? {}
        : costAt(
            group,
            own.map(({ place }) => place),
          ),
    );
  const before = addAmounts([...costOf(machines.before), balancers.before]);
  const after = addAmounts([...costOf(machines.after), balancers.after]);
  const spare = Math.max(
    0,
    groups.reduce((left, { autoscale, count }) => left - (autoscale?.min ?? count), machinesMax),
  );
  const largest = ({ autoscale, count }: Group): number =>
    autoscale ? Math.min(autoscale.max, autoscale.min + spare) : count;
  const max = addAmounts(groups.map((group) => highestCost(group, largest(group))));
  const prices = Object.keys({ ...before, ...after, ...max })
    .sort()
    .map((currency) => {
      const limited = Math.min(max[currency] ?? 0, priceLimits?.[currency] ?? priceMax ?? Number.POSITIVE_INFINITY);
      const highest = Math.max(after[currency] ?? 0, limited + (balancers.after[currency] ?? 0));
      return { currency, before: before[currency] ?? 0, after: after[currency] ?? 0, highest };
    });
  // The price of a removed group may be unknown.
  const isDeclared = (group: Group | undefined): group is Group => group !== undefined && group.regions.length > 0;
  const isKnown = [...machines.before, ...machines.after].every(({ name, place }) => {
    const group = owners.get(name);
    return !isDeclared(group) || priceAt(group, place).perHour !== null;
  });
  const [only = { before: 0, after: 0 }, ...others] = prices;
  return {
    price: isKnown && others.length === 0 ? { before: only.before, after: only.after } : null,
    prices,
    unpriced: groups
      .filter(isDeclared)
      .flatMap(({ name: group, prices: own = {} }) =>
        Object.entries(own).flatMap(([driver, { perHour }]) =>
          perHour === null && isBilled(driver) ? [{ group, driver }] : [],
        ),
      ),
  };
}
