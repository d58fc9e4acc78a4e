/** How commands see an unfinished restore. The managers' record counts, and this folder's file until they have one. */
import type { RecordClient } from '../swarm/records/cluster-record.ts';
import {
  unfinishedRestores,
  unfinishedCluster,
  restoreRefusal,
  type UnfinishedRestore,
} from '../planning/recovery/unfinished.ts';
import type { Restores } from '../schemas/restores.ts';
import type { CheckContext } from './problem-check.ts';
import type { WorkspaceView } from './workspace.ts';
import { clusterFiles, clusterExists } from '../state/cluster.ts';
import { isBeltError, failureIn } from '../errors.ts';
import { writeRestoreFile, readRestoreFile } from '../state/restore-file.ts';
import { readRestores } from '../swarm/records/restores.ts';
import { withSwarm } from './swarm-session.ts';

export async function knownRestores(ws: WorkspaceView, swarm: RecordClient): Promise<Restores> {
  const stored = await readRestores(swarm);
  const files = clusterFiles(ws.home, ws.clusterName);
  const own = readRestoreFile(files);
  if (own === null) return stored;
  if (own.startedAt > (stored.cluster?.startedAt ?? -1))
    return { ...stored, cluster: { ...own, hasEnded: false, hasListedData: false } };

  // A colleague has completed it.
  if (stored.cluster?.hasEnded && ws.choice.dryRun !== true) writeRestoreFile(files, null);
  return stored;
}

/** For the problem checks, which share one read. */
export const readUnfinishedRestores = async ({ ws, swarm }: CheckContext): Promise<UnfinishedRestore[]> =>
  unfinishedRestores(await knownRestores(ws, swarm));

/** Until it ends, the records lack the backups that it is reading. The check of restores reports a failed read. */
export async function readClusterRestore({ read }: CheckContext): Promise<UnfinishedRestore | undefined> {
  const unfinished = await read(readUnfinishedRestores).catch(failureIn);
  return isBeltError(unfinished) ? undefined : unfinished.find(({ volume }) => volume === null);
}

/** Throws `refused` during a restore of the whole cluster. */
export async function refuseDuringRestore(ws: WorkspaceView, swarm: RecordClient): Promise<void> {
  const [unfinished] = unfinishedRestores(await knownRestores(ws, swarm), []);
  if (unfinished !== undefined) throw restoreRefusal(unfinished);
}

/** The restore that this folder has begun, unless the managers report its end. Makes no call if there is none. */
export async function ownRestore(
  ws: WorkspaceView,
  { asksManagers = true } = {},
): Promise<UnfinishedRestore | undefined> {
  if (!clusterExists(ws.home, ws.clusterName)) return undefined;
  const own = readRestoreFile(clusterFiles(ws.home, ws.clusterName));
  if (own === null) return undefined;
  if (!asksManagers) return unfinishedCluster(own);

  const known = await withSwarm(ws, ws.cluster(), (swarm) => knownRestores(ws, swarm)).catch(failureIn);
  return isBeltError(known) ? unfinishedCluster(own) : unfinishedRestores(known, [])[0];
}
