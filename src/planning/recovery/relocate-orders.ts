/** Decides what a relocation does with the machines of an earlier attempt. Pure. */
import type { ClusterState, MachineRecord } from '../../state/state.ts';
import { isWithinPlace } from './relocate-regions.ts';

/** A machine that was ordered, and that the inventory does not have yet. */
export interface Reservation {
  readonly order: string;
  readonly name: string;
  readonly driver: string;
  /** `DRIVER:REGION[/ZONE]`. */
  readonly place: string;
}

export const reservationsIn = (orders: ClusterState['orders']): Reservation[] =>
  Object.values(orders).flatMap(({ id, driver, machines }) =>
    machines.map(({ name, region, zone }) => ({
      order: id,
      name,
      driver,
      place: zone === null ? `${driver}:${region}` : `${driver}:${region}/${zone}`,
    })),
  );

/** The reservations for nodes that now go elsewhere. `places` has each moving node's target. */
export const misplaced = (reservations: readonly Reservation[], places: ReadonlyMap<string, string>): Reservation[] =>
  reservations.filter(({ name, place }) => !isWithinPlace(place, places.get(name) ?? place));

/** Where a node goes that already has a replacement. One that has joined may have data, so it stays. */
export function placeAfterAttempt(
  existing: MachineRecord | undefined,
  planned: string,
  { hasJoined }: { readonly hasJoined: boolean },
): { readonly to: string; readonly superseded?: MachineRecord } {
  if (existing === undefined || isWithinPlace(existing.datacenter, planned)) return { to: planned };
  return hasJoined ? { to: existing.datacenter } : { to: planned, superseded: existing };
}
