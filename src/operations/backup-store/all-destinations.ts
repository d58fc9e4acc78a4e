/** Every destination that any operator has used. A restore from one that missed a withdrawal would undo it. */
import { uniqBy } from 'es-toolkit';
import * as v from 'valibot';

import { canonicalJson } from '../../planning/facts/fact.ts';
import { DESTINATIONS } from '../../planning/facts/withdrawals.ts';
import { recordAccess, retiredIds } from '../../workspace/withdrawals.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { SharedDestination, sharedDestination } from './backup-facts.ts';
import { baseOf, type DestinationChoice, isInBeltFolder, type OpenDestination, usedLocations } from './destination.ts';

const Entry = v.pipe(v.string(), v.parseJson(), SharedDestination);

export type KnownDestination = DestinationChoice & { readonly location: string };

const listedPlaces = (ws: WorkspaceView): SharedDestination[] =>
  retiredIds(ws, DESTINATIONS).flatMap((text) => {
    const parsed = v.safeParse(Entry, text);
    return parsed.success ? parsed.output : [];
  });

/** This folder's destinations come first, because it has approved their endpoints. */
export function allDestinations(ws: WorkspaceView): KnownDestination[] {
  const own = usedLocations(ws).map((location) => ({ location }));
  const listed = listedPlaces(ws).map((shared) => ({ location: shared.to, shared }));
  return uniqBy([...own, ...listed], ({ location }) => baseOf(location));
}

/** Call this before the destination becomes the default. A cluster with only one requires no list. */
export async function listDestination(ws: WorkspaceView, { to, access }: OpenDestination): Promise<void> {
  const used = { to, endpoint: access?.endpoint ?? undefined, region: access?.region };
  const places = [sharedDestination(ws) ?? [], used].flat().map((place) => ({ ...place, to: baseOf(place.to) }));

  const listed = listedPlaces(ws);
  const all = uniqBy([...listed, ...places.filter((place) => !isInBeltFolder(ws, place.to))], (place) => place.to);
  const added = all.filter((place) => !listed.includes(place));
  if (all.length < 2 || added.length === 0) return;

  await recordAccess(ws, { retired: { [DESTINATIONS]: added.map(canonicalJson) } });
}
