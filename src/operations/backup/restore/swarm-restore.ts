/** The superseded `belt swarm restore`. It only maps its arguments to a cluster restore, and the result back. */
import path from 'node:path';

import { BeltError, cmd, failureIn, isBeltError } from '../../../errors.ts';
import { isNotFound } from '../../../files/file-store.ts';
import { clusterExists } from '../../../state/cluster.ts';
import { isFolder } from '../../../state/find-home.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { readBackup } from '../../backup-store/backup-files.ts';
import { type ChosenFull, findBackup } from '../../backup-store/list-backups.ts';
import { isStoreUrl } from '../../backup-store/store-access.ts';
import { commonOptions, type RestoreRequest } from './request.ts';
import { restoreCluster, withLostManagers } from './restore.ts';
import { restoreFolder } from './restore-cluster.ts';
import { type RestoreResult, resultOf } from './result.ts';
import type { StateFile } from './source.ts';

/** The default of `belt backup restore --timeout`. */
const HEALTHY_MS = 600_000;

/** The request that both the command line and the library build. Specify either `managers` or `create`. */
export interface SwarmRestoreRequest
  extends Pick<
    RestoreRequest,
    'identity' | 'managers' | 'create' | 'workers' | 'withoutServices' | 'allowSplitBrain' | 'relocate' | 'allowFrom'
  > {
  /** A file, a directory, a URL or `latest`. */
  readonly file: string;
  readonly force: boolean;
}

export interface RestoredSwarm {
  readonly restored: Omit<RestoreResult, 'failure'>;
  /** The backup's display name. */
  readonly file: string;
  readonly takenAt: string;
  readonly failure: BeltError | null;
}

function resumeCommand(request: SwarmRestoreRequest): string[] {
  const words = ['swarm', 'restore', request.file, ...request.managers];
  if (request.create !== false) words.push('--create');
  if (typeof request.create === 'string') words.push(request.create);
  return [...words, ...commonOptions(request)];
}

/** For `latest` or a location, the newest backup there, whichever command wrote it. */
async function choose(ws: Workspace, request: SwarmRestoreRequest): Promise<ChosenFull | StateFile> {
  const { file } = request;
  const isLocation = isStoreUrl(file) ? !file.endsWith('.age') : isFolder(path.resolve(ws.ports.cwd, file));
  const search = { ...request, id: 'latest', location: file === 'latest' ? undefined : file };
  const isSearch = file === 'latest' || isLocation;
  const found = isSearch ? await findBackup(ws, { ...search, purpose: 'newest' }).catch(failureIn) : null;
  if (isBeltError(found) && !isNotFound(found)) throw found;

  const listed = isBeltError(found) ? null : found;
  if (listed?.format === 'backup') return listed;

  // A file with a name of the operator's own is in no list.
  const open = listed?.open ?? (await readBackup(ws, file, request));
  return { ...open, isChosen: file.endsWith('.age'), beside: listed?.beside ?? null, resume: resumeCommand(request) };
}

/** Only a full backup promises a healthy application. */
function requestFor(request: SwarmRestoreRequest, chosen: ChosenFull | StateFile): RestoreRequest {
  if (!('entry' in chosen)) return { ...request, id: 'latest', timeoutMs: null };
  return { ...request, id: 'latest', location: chosen.location, timeoutMs: HEALTHY_MS, isNewest: true };
}

/** Restores the swarm after confirmation. Throws `usage`, and `refused` while a manager answers. */
export async function restoreSwarm(ws: Workspace, request: SwarmRestoreRequest): Promise<RestoredSwarm> {
  if ((request.create === false) === (request.managers.length === 0))
    throw new BeltError(
      'usage',
      'Specify either the machines that become managers, or --create to recreate the lost ones',
      { hint: cmd`belt backup restore latest --create --dry-run` },
    );

  return withLostManagers(ws, request, (watched) => findAndRestore(watched, request));
}

async function findAndRestore(ws: Workspace, request: SwarmRestoreRequest): Promise<RestoredSwarm> {
  const chosen = await choose(ws, request);
  const { failure, ...restored } = resultOf(await restoreCluster(ws, chosen, requestFor(request, chosen)));
  if (!('entry' in chosen)) return { restored, file: chosen.file, takenAt: chosen.backup.agents.takenAt, failure };
  return { restored, file: `backup ${chosen.id}`, takenAt: new Date(chosen.takenAt).toISOString(), failure };
}

/** Recreates only the cluster's folder. */
export async function restoreSwarmFolder(
  ws: Workspace,
  request: SwarmRestoreRequest,
): Promise<{ readonly cluster: string; readonly created: boolean }> {
  const created = !clusterExists(ws.home, ws.clusterName);
  const chosen = await choose(ws, request);
  return { cluster: await restoreFolder(ws, chosen, requestFor(request, chosen)), created };
}
