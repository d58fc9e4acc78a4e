/** Starts a generation for a successor of the managers, so that the former side changes nothing (machines/generation.ts). */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { type Generation, nextGeneration } from '../../machines/generation.ts';
import type { Machine } from '../../machines/machine.ts';
import { replaceDeferred } from '../../workspace/deferred-work.ts';
import { noteGeneration } from '../../workspace/generation/note-generation.ts';
import { establishedGeneration } from '../../workspace/generation/own-generation.ts';
import { requireNewestGeneration } from '../../workspace/generation/require-newest.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { markClouds } from '../deferred/marks.ts';

export { finishMarks } from '../deferred/marks.ts';

interface Succession {
  /** The machines of the successor's managers that exist already. They get the generation's tag. */
  readonly managers: readonly Machine[];
  /** Whether new machines get aliases in their cloud, because lost ones keep their names. */
  readonly hasAliases?: boolean;
  /** The generation, if a restore has planned it. Default: the next one. */
  readonly generation?: Generation;
}

/**
 * Raises the folder's generation, and marks it in the clouds. That works without quorum. Call `finishMarks()` once the
 * successor has one. A mark that cannot be written stays in the deferred work. Throws `refused` if another recovery has
 * replaced this folder's cluster.
 */
export async function startGeneration(ws: WorkspaceView, succession: Succession): Promise<void> {
  const { managers, hasAliases = false, generation } = succession;
  if (generation === undefined) await requireNewestGeneration(ws, { signal: ws.signal });

  const clouds = new Set(managers.map(({ driver }) => driver).filter((name) => !usesOwnServers(name)));
  noteGeneration(ws, generation ?? nextGeneration(establishedGeneration(ws), ws.ports.now(), { hasAliases }));
  replaceDeferred(
    ws,
    [...clouds, null].map((driver) => ({ kind: 'mark', driver, isDone: false })),
  );
  await markClouds(ws, managers);
}
