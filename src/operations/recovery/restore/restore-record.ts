/** Ends the record of a cluster restore, also for `belt backup restore --abandon`. */
import { unfinishedRestores, restoreRefusal } from '../../../planning/recovery/unfinished.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import type { WorkspaceView, Workspace } from '../../../workspace/workspace.ts';
import { cleanPath } from '../../../planning/volumes/storage-kinds.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import { updateRestores, readRestores, endDataRestores } from '../../../swarm/records/restores.ts';
import { propose, stepOn, endDryRun } from '../../../workspace/propose.ts';
import { isBeltError, failureIn, STILL_RUNNING } from '../../../errors.ts';
import { writeRestoreMarker, findRestoreMarker, readRestoreMarker } from '../../backup-store/restore-marker.ts';
import { continueAfter, findAbandoned, voidInDestination } from '../../backup-store/abandoned-restores.ts';
import { RestoreLease } from '../../backup-store/restore-lease.ts';
import type { ClusterRestore } from '../../../schemas/restores.ts';
import type { Destination } from '../../../swarm/backups/catalog.ts';
import { confirmFacts } from '../../../workspace/facts/confirm.ts';
import { noteGeneration } from '../../../workspace/generation/note-generation.ts';
import { cancelUnneeded } from '../order-replacements.ts';
import type { RestoreSource } from './source.ts';
import { writeRestoreFile, readRestoreFile } from '../../../state/restore-file.ts';
import { requireCluster } from '../../../workspace/require-cluster.ts';
import { withLeasedSwarm, withLease } from '../../../workspace/with-lease.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import { mayAnswer } from '../../../planning/nodes/liveness.ts';
import { readDataRecord, saveDataRecord } from '../../../swarm/volumes/data-record.ts';
import { readVolumeView } from '../../../swarm/volumes/read-view.ts';
import { replacementsOf } from '../../../planning/volumes/replacements.ts';
import { settleReplacements } from '../../../swarm/volumes/restored-data.ts';

/** Data that is not back keeps its own entry. */
export async function endClusterRestore(ws: WorkspaceView, swarm: Swarm): Promise<void> {
  await updateRestores(swarm, ({ cluster }) => ({ cluster: cluster && { ...cluster, hasEnded: true } }));
  writeRestoreFile(ws.cluster().files, null);
}

/** Ends the unfinished restore of the cluster, or of one volume, after confirmation. Returns whether there was one. */
export function abandonRestore(ws: Workspace, volume: string | undefined): Promise<boolean> {
  requireCluster(ws);
  if (volume !== undefined)
    return withLeasedSwarm(ws, (leased, swarm) => abandonData(leased, swarm, cleanPath(volume)));
  return withLease(ws, abandonCluster, { allowWithoutQuorum: true });
}

async function confirmEnd(ws: Workspace, subject: string, message: string): Promise<void> {
  const steps = stepOn('update', [subject], 'end the unfinished restore');
  endDryRun(ws, steps);
  await ws.ask({ code: 'restore', message, default: false });
  await propose(ws, steps);
}

async function abandonData(ws: Workspace, swarm: Swarm, volume: string): Promise<boolean> {
  if (!(await readRestores(swarm)).data.some((entry) => entry.volume === volume))
    return acceptReplacement(ws, swarm, volume);

  await confirmEnd(
    ws,
    volume,
    `End the restore of ${describeData(volume)}? The node keeps what it has now, and stopped services stay stopped.`,
  );
  await endDataRestores(swarm, (entry) => entry.volume === volume);
  return true;
}

async function acceptReplacement(ws: Workspace, swarm: Swarm, volume: string): Promise<boolean> {
  if (!(await readDataRecord(swarm)).has(volume)) return false;
  const view = await readVolumeView({ swarm, signal: ws.signal }, { scan: mayAnswer });
  if (replacementsOf(view.record.get(volume)).length === 0) return false;

  await confirmEnd(ws, volume, `Continue without the former data of ${describeData(volume)}?`);
  await saveDataRecord(swarm, view);
  await settleReplacements(swarm, [volume]);
  return true;
}

async function abandonCluster(ws: Workspace): Promise<boolean> {
  const cluster = ws.cluster();
  const stored = await withSwarm(ws, cluster, readRestores).catch(failureIn);
  const isStored = !isBeltError(stored) && stored.cluster?.hasEnded === false;
  const marker = await findRestoreMarker(ws);
  const own = readRestoreFile(cluster.files);
  if (!isStored && marker === null && own === null) {
    if (await continueAfterEarlier(ws)) return true;
    if (isBeltError(stored, 'no_quorum')) throw stored;
    const [other] = isBeltError(stored) ? [] : unfinishedRestores(stored);
    if (other !== undefined) throw restoreRefusal(other, 'Specify the volume with --volume.');
    return false;
  }

  await using lease = new RestoreLease(ws, marker?.destination ?? null);
  await lease.requireFree();
  await confirmEnd(
    ws,
    cluster.name,
    `End the restore of cluster ${cluster.name}? Whatever is not back yet stays missing, and the next backup becomes the latest.`,
  );
  await lease.acquire();

  // The restore may have continued during the prompt.
  const marked = marker && (await readRestoreMarker(marker.destination));
  const records = [own, marked].flatMap((one) => one ?? []);
  await cancelUnneeded(ws);
  if (isStored || records.some(({ generation }) => generation?.isCommitted)) await keepGeneration(ws, own);
  else for (const record of records) await voidRestore(ws, record, marker?.destination ?? null);

  if (marker !== null) await writeRestoreMarker(marker.destination, null);
  if (isStored) await withSwarm(ws, cluster, (swarm) => endClusterRestore(ws, swarm));
  writeRestoreFile(cluster.files, null);
  return true;
}

/** The restored managers may be running, and may not have their generation yet. */
async function keepGeneration(ws: Workspace, own: ClusterRestore | null): Promise<void> {
  if (own?.generation?.isCommitted !== true) return;
  noteGeneration(ws, own.generation);
  await confirmFacts(ws);
}

/** Lets the former cluster continue, because the restore has not started a swarm. */
async function voidRestore(ws: Workspace, record: ClusterRestore, destination: Destination | null): Promise<void> {
  if (record.generation === undefined) return;
  if (destination !== null) await voidInDestination(destination.store, record);
  await continueAfter(ws, [record.generation]);
}

/** Another folder may have abandoned a restore while this cluster was unreachable. */
async function continueAfterEarlier(ws: Workspace): Promise<boolean> {
  if (ws.choice.dryRun === true) return false;
  const abandoned = await findAbandoned(ws).catch(failureIn);
  return !isBeltError(abandoned) && continueAfter(ws, abandoned);
}

/** Ends the record of a restore that finds the former swarm running before it has started its own. Throws `error`. */
export async function endIfRefused(ws: Workspace, source: RestoreSource, error: unknown): Promise<never> {
  if (!isBeltError(error) || error.reason !== STILL_RUNNING) throw error;
  const { files } = ws.cluster();
  const own = readRestoreFile(files);
  if (own?.generation?.isCommitted !== false) throw error;

  // The machines have the restore's generation, so they can only be destroyed while it lasts.
  await cancelUnneeded(ws);
  const destination = source.full?.destination ?? null;
  const end = async (): Promise<void> => {
    await voidRestore(ws, own, destination);
    if (destination !== null) await writeRestoreMarker(destination, null);
    writeRestoreFile(files, null);
  };
  const failure = await end().catch(failureIn);
  if (failure !== undefined)
    ws.tell('left_behind', `Failed to end the refused restore: ${failure.message}. Run belt backup restore --abandon.`);
  throw error;
}
