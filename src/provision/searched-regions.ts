/** Determines which regions a driver searches for machines, and validates requested regions. Pure. */
import { usesOwnServers } from '../machines/driver-traits.ts';
import { cmd } from '../errors.ts';
import { closest } from '../input/closest.ts';
import type { LostMachine } from '../state/deferred-entry.ts';
import type { ClusterState } from '../state/state.ts';
import type { MachineType, OrderedMachine } from '../machines/machine.ts';
import type { Problem } from './driver.ts';

/**
 * Adds every region that the cluster has ever used to the search, so that a narrowed list hides no billed machine. If
 * all regions are searched, those regions are passed as `recorded`.
 */
export function withRecordedRegions(
  options: Readonly<Record<string, unknown>>,
  driver: string,
  state: Readonly<ClusterState>,
  lost: readonly LostMachine[] = [],
): Record<string, unknown> {
  const { regions } = options;
  const machines = Object.values(state.machines).filter((machine) => machine.driver === driver);
  // No cloud lists existing hosts, so the recorded machines serve as the list.
  if (usesOwnServers(driver)) return { ...options, recorded: machines };
  const recorded = recordedRegions(driver, state, lost);
  if (!Array.isArray(regions)) return { ...options, recorded };
  return { ...options, regions: [...new Set([...(regions as string[]), ...recorded])] };
}

/** The regions of the driver's recorded, ordered and lost machines. */
export function recordedRegions(driver: string, state: Readonly<ClusterState>, lost: readonly LostMachine[]): string[] {
  const ordered = Object.values(state.orders).flatMap((order) => (order.driver === driver ? order.machines : []));
  const machines = [...Object.values(state.machines), ...lost.map(({ machine }) => machine)];
  return [...new Set([...machines.filter((one) => one.driver === driver), ...ordered].map(({ region }) => region))];
}

/** Returns a problem if the driver's options exclude any of the machines' regions from the search. */
export function unsearchedRegionProblems(
  driver: string,
  options: Readonly<Record<string, unknown>>,
  machines: readonly Pick<OrderedMachine, 'region'>[],
): Problem[] {
  const { region: home, regions } = options;
  if (!Array.isArray(regions)) return [];
  const searched = new Set([...(regions as string[]), String(home)]);
  const missing = [...new Set(machines.map(({ region }) => region))].filter((region) => !searched.has(region));
  if (missing.length === 0) return [];
  return [
    {
      key: 'region',
      message: `belt would not find machines in ${missing.join(', ')}, because ${driver}.regions only lists ${regions.join(', ')}`,
      hint: cmd`belt cluster update ${driver}.regions=${[...searched, ...missing].join(',')}`,
    },
  ];
}

/** Asks a cloud for its regions, by the names that belt uses. */
export type RegionList = (signal: AbortSignal) => Promise<readonly string[]>;

/** Returns the regions that offer these types. Null if no type lists any, which means that the regions are unknown. */
export function regionsOffering(types: readonly MachineType[]): string[] | null {
  const named = types.flatMap(({ regions }) => regions ?? []);
  return named.length === 0 ? null : [...new Set(named)].sort();
}

/** Returns the first region of `requested` that is not in `known`, with the closest known region as a suggestion. */
export function unknownRegion(
  requested: readonly string[],
  known: readonly string[],
): { readonly region: string; readonly suggestion: string | null } | null {
  const region = requested.find((one) => !known.includes(one));
  return region === undefined ? null : { region, suggestion: closest(region, known) };
}
