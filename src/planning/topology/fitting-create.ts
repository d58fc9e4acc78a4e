/** The arguments of a `belt create` that makes a topology fit. Pure. */
import { traitsOf } from '../../machines/driver-traits.ts';
import type { Topology } from './parse.ts';
import type { Candidate } from './placement.ts';
import { withoutZone } from './zones.ts';

export interface FittingCreate {
  readonly names: readonly string[];
  readonly regions: readonly string[];
}

/** Continues the numbering of `last`, such as mg5 and mg6 after mg4, and skips the names in `taken`. */
function namesAfter(last: string, count: number, taken: ReadonlySet<string>): string[] {
  const [, prefix = last, digits = '0'] = /^(.*?)(\d{1,9})$/.exec(last) ?? [];
  const names: string[] = [];
  for (let number = Number(digits) + 1; names.length < count; number += 1) {
    const name = prefix + String(number).padStart(digits.length, '0');
    if (!taken.has(name)) names.push(name);
  }
  return names;
}

/** `used`, cut or extended to `count` regions. Null if belt knows too few regions of the driver. */
function regionsFor(driver: string, used: readonly string[], count: number): string[] | null {
  const proposed = traitsOf(driver).proposedRegions(withoutZone(used[0] ?? ''));
  // EC2's zone us-east-1a is also written us-east-1/us-east-1a.
  const unused = proposed.filter((place) => !used.some((one) => one === place || one.endsWith(`/${place}`)));
  const all = [...used, ...unused];
  return all.length < count ? null : all.slice(0, count);
}

/** Corrects the names and regions of `create --topology`. Null if there are too few regions. */
export function fittedRequest(topology: Topology, driver: string, asked: FittingCreate): FittingCreate | null {
  const regions = regionsFor(driver, [...new Set(asked.regions)], topology.layout.length);
  const last = asked.names.at(-1);
  if (regions === null || last === undefined) return null;

  const added = namesAfter(last, topology.managers - asked.names.length, new Set(asked.names));
  return { names: [...asked.names, ...added].slice(0, topology.managers), regions };
}

/**
 * The fewest machines to add to `machines`, with the region of each. Null if the machines are on several drivers, or if
 * there are too few regions. `taken` has the names of all machines of the cluster.
 */
export function missingManagers(
  topology: Topology,
  machines: readonly (Candidate & { readonly driver: string })[],
  taken: ReadonlySet<string>,
): FittingCreate | null {
  const last = machines.at(-1);
  if (last === undefined || machines.some(({ driver }) => driver !== last.driver)) return null;

  const byRegion = Map.groupBy(machines, ({ datacenter }) => datacenter.replace(/^[^:]*:/, ''));
  const countIn = (region: string): number => byRegion.get(region)?.length ?? 0;
  const fullestFirst = [...byRegion.keys()].toSorted((a, b) => countIn(b) - countIn(a));
  const places = regionsFor(last.driver, fullestFirst, topology.layout.length);
  if (places === null) return null;

  const parts = topology.layout.toSorted((a, b) => b - a);
  const regions = places.flatMap((place, at) =>
    Array<string>(Math.max(0, (parts[at] ?? 0) - countIn(place))).fill(place),
  );
  return regions.length === 0 ? null : { names: namesAfter(last.name, regions.length, taken), regions };
}
