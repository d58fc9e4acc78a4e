/** Rewrites declared groups for a relocation, so that the next `belt apply` finds the new machines in place. Pure. */
import { driverIn, groupDrivers, imageOn, sizesOn, withoutDriver } from '../groups/providers.ts';
import { distinctRegions } from '../groups/regions.ts';
import { type GroupEntry, namesOf } from '../groups/specification.ts';
import {
  isWithinPlace,
  managerLayout,
  onDriver,
  type PlacedNode,
  type RelocationRule,
  ruleFor,
  targetsFor,
} from './relocate-regions.ts';

export interface NodeMove extends PlacedNode {
  readonly to: string;
  /** A type of the new cloud, or an amount of memory. */
  readonly size: string;
}

export interface MovedNodes {
  readonly rules: readonly RelocationRule[];
  readonly moves: readonly NodeMove[];
  /** Every node, at its place after the relocation. */
  readonly nodes: readonly PlacedNode[];
}

export const PLACE_KEYS = ['driver', 'regions', 'topology', 'size', 'image'] as const;
type GroupPlace = Pick<GroupEntry, (typeof PLACE_KEYS)[number]>;

/** The regions and zones of groups, each with its driver. `configured` is the cluster's driver. */
export function placesOfGroups(groups: readonly GroupEntry[], configured: string): string[] {
  const places = groups.flatMap(({ regions = [], driver = configured }) =>
    [regions].flat().map((region) => onDriver(region, driver)),
  );
  return [...new Set(places)];
}

/** Replaces the lost ones among `places`, which have their drivers. */
export function relocatePlaces(places: readonly string[], { rules, moves }: Omit<MovedNodes, 'nodes'>): string[] {
  const relocated = places.flatMap((place) => {
    const used = moves.filter(({ datacenter }) => isWithinPlace(datacenter, place)).map(({ to }) => to);
    const rule = ruleFor(rules, place);
    if (rule === undefined) return [place, ...used];
    return used.length > 0 ? used : targetsFor(rule, place);
  });
  return distinctRegions([...new Set(relocated)]);
}

function relocateSize(
  entry: GroupEntry,
  before: readonly string[],
  after: readonly string[],
  moves: readonly NodeMove[],
) {
  const written = [entry.size ?? []].flat();
  if (written.every((size) => /^[\d.]+\s*[mgt]/i.test(size))) return entry.size;

  const sizesFor = (driver: string): string[] => {
    const moved = moves.filter(({ to }) => driverIn(to) === driver).map(({ size }) => size);
    return [...new Set([...(before.includes(driver) ? sizesOn(entry, driver) : []), ...moved])];
  };
  const sizes = after.flatMap((driver) =>
    sizesFor(driver).map((size) => (after.length > 1 ? `${driver}:${size}` : size)),
  );
  if (sizes.length === 0 || String(sizes) === String(written)) return entry.size;
  return sizes.length === 1 ? sizes[0] : sizes;
}

/** An image belongs to one cloud. */
function relocateImage(entry: GroupEntry, before: readonly string[], after: readonly string[]): GroupEntry['image'] {
  if (String(before) === String(after)) return entry.image;

  const kept = after.flatMap((driver) => {
    const image = before.includes(driver) ? imageOn(entry, driver) : undefined;
    return image === undefined ? [] : [[driver, image] as const];
  });
  return kept.length === 0 ? undefined : Object.fromEntries(kept);
}

/** `entry` must have its regions. Returns null if none of them is lost. `configured` is the cluster's former driver. */
export function relocateGroup(
  name: string,
  entry: GroupEntry,
  configured: string,
  moved: MovedNodes,
): GroupPlace | null {
  const members = new Set(namesOf(name, entry));
  const moves = moved.moves.filter((move) => members.has(move.name));
  const former = [entry.regions ?? []].flat().map((place) => onDriver(place, entry.driver ?? configured));
  let places = relocatePlaces(former, { rules: moved.rules, moves });
  if (String(places) === String(former)) return null;

  let { topology } = entry;
  if (topology !== undefined && places.length !== former.length) {
    const declared = (datacenter: string): string =>
      places.find((place) => isWithinPlace(datacenter, place)) ?? datacenter;
    const layout = managerLayout(moved.nodes.map((node) => ({ ...node, datacenter: declared(node.datacenter) })));
    places = layout.counts.map(([place]) => place);
    topology = layout.topology;
  }

  const before = groupDrivers(entry, configured);
  const after = groupDrivers({ regions: places }, configured);
  const isImplied = after[0] === configured && entry.driver === undefined;
  return {
    driver: after.length > 1 || isImplied ? undefined : after[0],
    regions: after.length > 1 ? places : places.map(withoutDriver),
    topology,
    size: relocateSize(entry, before, after, moves),
    image: relocateImage(entry, before, after),
  };
}
