/**
 * A restore that was refused or abandoned before it had a swarm replaces nothing. Its machines still have its
 * generation, so it leaves a file `abandoned/GENERATION-REPLACED` in the destination, for the cluster that returns later.
 */
import { existsSync } from 'node:fs';

import { failureIn } from '../../errors.ts';
import type { FileStore } from '../../files/file-store.ts';
import { type AbandonedGeneration, afterAbandoned } from '../../planning/recovery/restore-generation.ts';
import type { ClusterRestore } from '../../schemas/restores.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { noteGeneration } from '../../workspace/generation/note-generation.ts';
import { establishedGeneration } from '../../workspace/generation/own-generation.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { cachedDestination, openDestination } from './destination.ts';

const FOLDER = 'abandoned';

export async function readAbandoned(store: FileStore): Promise<AbandonedGeneration[]> {
  return (await store.list(FOLDER)).flatMap(({ name }) => {
    const [, number, replaces] = /^(\d{1,14})-(\d{1,14})$/.exec(name) ?? [];
    return number === undefined ? [] : { number: Number(number), replaces: Number(replaces) };
  });
}

/** The abandoned restores in the destination that this folder knows. */
export async function findAbandoned(ws: WorkspaceView): Promise<AbandonedGeneration[]> {
  if (!existsSync(ws.cluster().files.backupKey)) return [];
  return readAbandoned((await openDestination(ws, cachedDestination(ws))).store);
}

/** Lets this folder's cluster continue beside the machines of these restores. Returns whether that changed anything. */
export async function continueAfter(ws: WorkspaceView, abandoned: readonly AbandonedGeneration[]): Promise<boolean> {
  const own = establishedGeneration(ws);
  const raised = afterAbandoned(own, abandoned);
  if (raised.number === own.number) return false;

  noteGeneration(ws, raised);
  // Without a quorum, this folder's next command tells the managers.
  await confirmFacts(ws).catch(failureIn);
  return true;
}

/** Records in the destination that the restore is void, and returns the destination to its former owner. */
export async function voidInDestination(store: FileStore, { generation }: ClusterRestore): Promise<void> {
  if (generation === undefined) return;

  await store.put(`${FOLDER}/${generation.number}-${generation.replaces}`, Buffer.from('\n'));
  for (const { name } of await store.list('owners'))
    if (Number.parseInt(name, 10) > generation.formerOwner) await store.remove(`owners/${name}`);
}
