/** Passes a cluster restore to the code for the format of its backup. */
import path from 'node:path';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { isNotFound } from '../../files/file-store.ts';
import { formerManagers } from '../../planning/recovery/recreate-plan.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterExists } from '../../state/cluster.ts';
import { isFolder } from '../../state/find-home.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type BackupChoice, catalogBeside, type ChosenFull, findBackup } from '../backup-store/list-backups.ts';
import { isStoreUrl } from '../backup-store/store-access.ts';
import { describeFile, openStateFile } from '../backups/inspect-files.ts';
import { declaredAddresses } from '../load-balancers/find-balancers.ts';
import { awaitApplication } from './await-application.ts';
import { type RestoredCluster, restoreClusterAndNodes, restoreClusterFolder } from './restore-cluster.ts';
import type { ClusterRestoreRequest } from './cluster-tasks.ts';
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

type FullRequest = ClusterRestoreRequest & { readonly chosen: ChosenFull };

/** Returns the request for the format that has the newest backup. */
async function chooseFormat(ws: Workspace, request: RestoreRequest): Promise<RestoreRequest | FullRequest> {
  const { file } = request;
  const isLocation = isStoreUrl(file) ? !file.endsWith('.age') : isFolder(path.resolve(ws.ports.cwd, file));
  if (file !== 'latest' && !isLocation) return request;

  const location = file === 'latest' ? undefined : file;
  const found = await findBackup(ws, { ...request, id: 'latest', location, purpose: 'newest' }).catch(failureIn);
  if (isBeltError(found)) {
    if (isNotFound(found)) return request;
    throw found;
  }
  if (found.format !== 'backup') return { ...request, saved: found.beside ?? undefined };
  return { ...request, id: 'latest', location: found.location, timeoutMs: HEALTHY_MS, isNewest: true, chosen: found };
}

function machineArguments({ create, managers, onto = [] }: ClusterRestoreRequest): string[] {
  if (create !== false) return ['--create'];
  return managers.length > 0 ? ['--managers', compressNames(managers)] : onto.flatMap((host) => ['--onto', host]);
}

/** `belt backup restore`. */
export async function restoreAnyCluster(ws: Workspace, request: ClusterRestoreRequest): Promise<RestoredCluster> {
  const found = await findBackup(ws, { ...request, purpose: 'restore', machines: machineArguments(request) });
  if (found.format === 'backup') {
    const { nodes: _nodes, ...cluster } = await restoreClusterAndNodes(ws, request, found);
    return cluster;
  }

  if (request.onto !== undefined) throw new BeltError('usage', '--onto requires a backup of belt backup create');
  const open = await openStateFile(ws, found, request);
  const former = formerManagers(open?.backup.agents.nodes ?? []).map(({ name }) => name);
  const { restored } = await restoreSwarm(ws, {
    ...request,
    force: request.force === true,
    file: request.id === 'latest' ? (request.location ?? 'latest') : found.location,
    managers: request.create !== false || request.managers.length > 0 ? request.managers : former,
    saved: request.id === 'latest' ? undefined : ((await catalogBeside(ws, request)) ?? undefined),
  });

  const { already, volumes, warnings } = restored;
  const stopped = volumes.flatMap((one) => one.stopped);
  const { services, problems } = await awaitApplication(ws, stopped, request.timeoutMs);
  const unhealthy =
    problems.length === 0 ? null : new BeltError('partly', problems.join('\n'), { hint: cmd`belt swarm status` });
  return {
    backup: describeFile(ws, found, open),
    already,
    volumes,
    warnings,
    services,
    failure: restoreFailure(restored) ?? unhealthy,
    balancers: await declaredAddresses(ws),
    controller: [],
    schedule: null,
  };
}

/** `belt backup restore --folder-only`. Returns the cluster's name. */
export async function restoreAnyFolder(ws: Workspace, choice: BackupChoice): Promise<string> {
  const found = await findBackup(ws, { ...choice, purpose: 'open' });
  if (found.format === 'backup') return restoreClusterFolder(ws, choice, found);
  if (found.format === 'volume backup') throw new BeltError('refused', `Backup ${found.id} only has volumes`);

  endDryRun(ws, stepOn('restore', [ws.clusterName], 'recreate the cluster folder'));
  const request = { ...choice, force: choice.force === true, create: false, managers: [], withoutServices: false };
  return (await restoreFolder(ws, { ...request, file: found.location })).cluster;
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

  const { nodes, backup, volumes, warnings, failure } = await restoreClusterAndNodes(ws, chosen, chosen.chosen);
  return { restored: { ...nodes, volumes, warnings }, file: `backup ${backup.id}`, takenAt: backup.takenAt, failure };
}

/** Recreates only the cluster folder. */
export async function restoreNewestFolder(ws: Workspace, request: RestoreRequest): ReturnType<typeof restoreFolder> {
  const created = !clusterExists(ws.home, ws.clusterName);
  const chosen = await chooseFormat(ws, request);
  return 'id' in chosen
    ? { cluster: await restoreClusterFolder(ws, chosen, chosen.chosen), created }
    : restoreFolder(ws, chosen);
}
