/** Starts a generation for a successor of the managers, so that the former side changes nothing (machines/generation.ts). */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { type Generation, nextGeneration } from '../../machines/generation.ts';
import type { Machine } from '../../machines/machine.ts';
import { pendingMarks } from '../../planning/machines/deferred.ts';
import { readDeferred, replaceDeferred } from '../../workspace/deferred-work.ts';
import { noteGeneration } from '../../workspace/generation/note-generation.ts';
import { establishedGeneration } from '../../workspace/generation/own-generation.ts';
import { requireNewestGeneration } from '../../workspace/generation/require-newest.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { markClouds } from '../deferred/marks.ts';
import { hasStore } from '../../workspace/write-keys.ts';

export { finishMarks } from '../deferred/marks.ts';

interface NewSide {
  /** The machines of the successor's managers that exist already. They get the generation's tag. */
  readonly managers: readonly Machine[];
  /** Whether new machines get aliases in their cloud, because lost ones keep their names. */
  readonly hasAliases?: boolean | undefined;
  /** A restore can be abandoned, so its own record has the generation, and it takes over the destination itself. */
  readonly isRestore?: boolean;
}

/** A rerun keeps a generation that no manager has learned yet, because its orders have that tag. */
async function chooseGeneration(ws: WorkspaceView, hasAliases: boolean): Promise<Generation> {
  await requireNewestGeneration(ws, { signal: ws.signal });

  const known = establishedGeneration(ws);
  const isUnfinished = pendingMarks(readDeferred(ws)).some(({ driver, isRecorded }) => driver === null && !isRecorded);
  return isUnfinished ? { ...known, hasAliases } : nextGeneration(known, ws.ports.now(), { hasAliases });
}

/**
 * Raises the folder's generation, and marks it in the clouds. That works without quorum. Call `finishMarks()` once the
 * successor has one. A mark that cannot be written stays in the deferred work. Throws `refused` if another recovery has
 * replaced this folder's cluster.
 */
export async function startGeneration(ws: WorkspaceView, side: NewSide): Promise<void> {
  const { managers, hasAliases = false, isRestore = false } = side;
  if (!isRestore) noteGeneration(ws, await chooseGeneration(ws, hasAliases));

  const clouds = new Set(managers.map(({ driver }) => driver).filter((name) => !usesOwnServers(name)));
  const places = isRestore ? [...clouds] : [...clouds, null];
  replaceDeferred(
    ws,
    places.map((driver) => ({ kind: 'mark', driver, isDone: false })),
  );
  // A folder that misses a marked generation is refused, so the store learns it first.
  if (hasStore(ws)) await (await ws.ports.keyStore?.())?.uploadLocation(ws);
  await markClouds(ws, managers);
}
