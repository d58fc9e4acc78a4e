/** `belt swarm restore`. For `latest` or a location, it restores the newest backup there, whichever command wrote it. */
import { BeltError, cmd } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import { clusterExists } from '../../state/cluster.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { restoreClusterAndNodes, restoreClusterFolder } from './restore-cluster.ts';
import type { ClusterRestoreRequest } from './cluster-tasks.ts';
import { newerFile, newestCatalogBackup } from './newest-backup.ts';
import { type RestoreRequest, restoreFolder, restoreSwarm } from './restore-swarm.ts';
import { type Restored, restoreFailure } from './run-restore.ts';

/** The default of `belt backup restore --timeout`. */
const HEALTHY_MS = 600_000;

export interface RestoredNewest {
  readonly restored: Restored;
  /** The backup's display name. */
  readonly file: string;
  readonly takenAt: string;
  /** Everything that is not back. */
  readonly failure: BeltError | null;
}

/** Returns the request for the format that has the newest backup. */
async function chooseFormat(ws: Workspace, request: RestoreRequest): Promise<RestoreRequest | ClusterRestoreRequest> {
  const saved = await newestCatalogBackup(ws, request);
  if (saved === undefined) return request;

  const { location } = saved.destination.store;
  const file = await newerFile(ws, request, saved.takenAt);
  if (file === undefined) return { ...request, id: 'latest', location, timeoutMs: HEALTHY_MS, isNewest: true };

  const key = request.identity === undefined ? [] : ['--identity', request.identity];
  const other = formatCommand(cmd`belt backup restore ${saved.id} --from ${[location, ...key]} --create --dry-run`);
  ws.tell(
    'old_backup',
    `Backup ${saved.id} is older than ${file}, but also restores images, bind mounts and settings. To use it, run ${other}`,
  );
  return { ...request, saved };
}

function requireTarget({ create, managers }: RestoreRequest): void {
  if ((create === false) === (managers.length === 0))
    throw new BeltError(
      'usage',
      'Specify either the machines that become managers, or --create to recreate the lost ones',
      { hint: cmd`belt swarm restore latest --create` },
    );
}

/** Restores the swarm after confirmation. Throws `usage`, and `refused` while a manager answers. */
export async function restoreNewest(ws: Workspace, request: RestoreRequest): Promise<RestoredNewest> {
  requireTarget(request);
  const chosen = await chooseFormat(ws, request);
  if (!('id' in chosen)) {
    const result = await restoreSwarm(ws, chosen);
    return { ...result, failure: restoreFailure(result.restored) };
  }

  const { nodes, backup, volumes, warnings, failure } = await restoreClusterAndNodes(ws, chosen);
  return { restored: { ...nodes, volumes, warnings }, file: `backup ${backup.id}`, takenAt: backup.takenAt, failure };
}

/** Recreates only the cluster folder. */
export async function restoreNewestFolder(ws: Workspace, request: RestoreRequest): ReturnType<typeof restoreFolder> {
  const created = !clusterExists(ws.home, ws.clusterName);
  const chosen = await chooseFormat(ws, request);
  return 'id' in chosen ? { cluster: await restoreClusterFolder(ws, chosen), created } : restoreFolder(ws, chosen);
}
