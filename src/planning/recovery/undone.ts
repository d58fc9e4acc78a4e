/** Finds the recoveries that a cluster file would undo. Pure. */
import * as v from 'valibot';

import { isWithinPlace } from './relocate-regions.ts';

/** Nodes went from one datacenter to another. Both have their drivers. `to` is null if it is unknown. */
const Move = v.object({ from: v.string(), to: v.nullable(v.string()) });
export type Move = v.InferOutput<typeof Move>;

/** What recoveries have changed that a cluster file also declares. */
export const Recoveries = v.object({
  moves: v.array(Move),
  /** The addresses of the servers that the last restore with `--onto` has used. */
  servers: v.array(v.string()),
});
export type Recoveries = v.InferOutput<typeof Recoveries>;

export const NO_RECOVERIES: Recoveries = { moves: [], servers: [] };

const MOVES_MAX = 64;

/** A move into a datacenter ends the earlier moves out of it. */
export function withMoves(recoveries: Recoveries, moves: readonly Move[]): Recoveries {
  const earlier = recoveries.moves.filter(({ from }) => !moves.some(({ to }) => to === from));
  const all = [...earlier, ...moves].map(({ from, to }) => [`${from} ${to}`, { from, to }] as const);
  return { ...recoveries, moves: [...new Map(all).values()].slice(-MOVES_MAX) };
}

export const hasPlace = (places: readonly string[], datacenter: string): boolean =>
  places.some((place) => isWithinPlace(datacenter, place));

/** The regions and zones of one group, with their drivers. A list is empty if that side lacks the group. */
export interface GroupPlaces {
  /** In the file. */
  readonly declared: readonly string[];
  /** In the cluster. */
  readonly applied: readonly string[];
}

/** A file undoes a move if it brings back an origin that no group has, or if a group drops the target for the origin. */
export function undoesMove({ from, to }: Move, groups: readonly GroupPlaces[]): boolean {
  const inOrigin = groups.filter(({ declared }) => hasPlace(declared, from));
  if (inOrigin.length === 0) return false;
  if (!groups.some(({ applied }) => hasPlace(applied, from))) return true;
  return to !== null && inOrigin.some(({ declared, applied }) => hasPlace(applied, to) && !hasPlace(declared, to));
}

/** A restore writes its servers into the file, so a file that lists none of them is from before the restore. */
export const dropsServers = ({ servers }: Recoveries, listed: readonly string[]): boolean =>
  servers.length > 0 && !servers.some((address) => listed.includes(address));
