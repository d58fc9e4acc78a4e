/** A recovery begins with the cluster's folder. If that is lost, a backup has it. */
import { BeltError, cmd } from '../../../errors.ts';
import { clusterExists } from '../../../state/cluster.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { withScratchFolder } from '../restore/cluster-from-backup.ts';
import { restoreFolderFromBackup } from '../restore/restore-cluster.ts';
import type { RecoverRequest } from './request.ts';
import { CLUSTER_FILE, DEFAULT_CLUSTER } from '../../../state/find-home.ts';
import { readFactsCache } from '../../../workspace/facts/cache.ts';
import { writeLostFile } from '../../cluster-file/write-lost-file.ts';

/** Recreates the folder if it is lost, which changes nothing in the cluster. Throws `usage` without a backup's key. */
export async function requireFolder(ws: Workspace, { backups }: RecoverRequest): Promise<void> {
  if (clusterExists(ws.home, ws.clusterName)) return;

  const hasNoBackup = backups.location === undefined && backups.identity === undefined;
  // The CLI explains this error to the holder of a deploy token.
  if (hasNoBackup && ws.ports.env['BELT_TOKEN'])
    throw new BeltError('unknown_cluster', `Cluster ${ws.clusterName} not found`);

  // Without a folder, the default name may differ from the one in the cluster file.
  const folder = ws.clusterName === DEFAULT_CLUSTER ? 'cluster folder' : `folder of cluster ${ws.clusterName}`;
  if (hasNoBackup)
    throw new BeltError('usage', `This directory has no ${folder}`, {
      hint: {
        commands: [cmd`belt recover --help`],
        text: 'Pass --from and --identity to recreate it from a backup. If a manager still runs, belt swarm adopt USER@MANAGER requires no backup.',
      },
    });
  await restoreFolderFromBackup(ws, { ...backups, id: 'latest' });
}

/** Writes the cluster file of a declared cluster. A folder that has applied one keeps it elsewhere on purpose. */
export async function recoverClusterFile(ws: Workspace): Promise<void> {
  const { facts, applied } = readFactsCache(ws);
  if (facts['cluster-file'] === undefined || applied['cluster-file'] !== undefined) return;
  if (await writeLostFile(ws)) ws.tell('cluster_from_backup', `Wrote ${CLUSTER_FILE} from the cluster's declaration`);
}

/** A dry run recreates a lost folder in a temporary project. */
export function previewFolder<T>(
  ws: Workspace,
  request: RecoverRequest,
  preview: (ws: Workspace) => Promise<T>,
): Promise<T> {
  return withScratchFolder(ws, async (scratch) => {
    await requireFolder(scratch, request);
    return preview(scratch.with({}));
  });
}
