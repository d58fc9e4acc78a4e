/** What follows a restore of data: the destinations learn of it, and the operator learns of later migrations. */
import { folderOf, markFile, knownDestinations, listBackups } from '../../backup-store/volume-storage.ts';
import { type DataHistory, markKey } from '../../../planning/backups/history.ts';
import type { DataSource } from './restore-copy.ts';
import {
  laterMigrations,
  type LaterMigrations,
  type ReleaseFacts,
  stacksUsing,
} from '../../../planning/backups/migrations.ts';
import { openDestination, type OpenDestination } from '../../backup-store/destination.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import type { Workload } from '../../../planning/tasks/workload.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { addToHistory } from '../../../swarm/backups/catalog.ts';
import { failureIn, cmd } from '../../../errors.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import { filesAt } from '../../backup-store/store-access.ts';
import { formatCommand } from '../../../hint.ts';
import { isNotFound } from '../../../files/file-store.ts';
import { isVolumeName } from '../../../planning/volumes/locate.ts';
import { listSome } from '../../../planning/volumes/messages.ts';
import { updateBackupState, readBackupState } from '../../../swarm/backups/record.ts';
import { readDataHistory } from '../../../swarm/records/restores.ts';
import { readVolumeBackups } from '../../../swarm/volumes/backup-record.ts';

/** Every destination of `belt volume backup` that the cluster or this folder knows. Null is the folder's own. */
export async function archiveDestinations(ws: WorkspaceView, swarm: Swarm): Promise<(string | null)[]> {
  const { schedule, last } = await readVolumeBackups(swarm);
  return [...new Set([null, ...knownDestinations(ws), schedule?.to ?? null, ...last.map(({ to }) => to)])];
}

async function markArchives(ws: WorkspaceView, to: string | null, volume: string, history: DataHistory): Promise<void> {
  const listed = await listBackups(ws, to, volume);
  if (listed.backups.length === 0) return;

  const known = new Set(listed.history.map(markKey));
  const store = await filesAt(ws, folderOf(ws, to, volume));
  for (const mark of history)
    if (mark.name === volume && !known.has(markKey(mark)))
      await store.put(markFile(mark), Buffer.from(`${JSON.stringify({ version: 1, ...mark })}\n`));
}

/**
 * Writes the cluster's history to its destinations, so that they can decide `latest` after a total loss, and has the
 * schedule back up the restored data now. A failure is a warning, because a full store must not prevent a recovery.
 */
export async function publishHistory(
  ws: WorkspaceView,
  swarm: Swarm,
  volumes: readonly string[],
  source: OpenDestination | undefined,
): Promise<void> {
  const history = await readDataHistory(swarm);
  if (history.length === 0) return;

  const warn = (error: unknown): void => {
    if (isNotFound(error)) return;
    ws.tell(
      'old_backup',
      `Failed to record the restore in a backup destination: ${failureIn(error).message}. Until the next backup, latest may select the replaced data after a total loss.`,
    );
  };
  const { schedule, last } = await readBackupState(swarm);
  const usual = schedule?.entry.to ?? last?.to;
  if (source !== undefined) await addToHistory(source, history).catch(warn);
  if (usual !== undefined && usual !== source?.to)
    await openDestination(ws, {})
      .then((destination) => addToHistory(destination, history))
      .catch(warn);

  for (const to of await archiveDestinations(ws, swarm))
    for (const volume of new Set(volumes.filter(isVolumeName))) await markArchives(ws, to, volume, history).catch(warn);

  if (schedule !== null) await updateBackupState(swarm, (_state, now) => ({ dueAt: now }));
}

function describeLater(volume: string, { stack, migrations, release, isIncomplete }: LaterMigrations): string {
  const names = migrations.map((one) => `${one.service} (release ${one.release})`);
  if (isIncomplete) names.push('any in releases that the history no longer has');

  const rerun = formatCommand(cmd`belt deploy ${stack} --rerun-migrations`);
  const back =
    release === null
      ? 'Otherwise deploy the version that fits the data.'
      : `To return to the release that fits the data, run: ${formatCommand(cmd`belt stack rollback ${stack} ${release}`)}`;
  return `Stack ${stack} ran migrations after the backup of ${describeData(volume)}: ${listSome(names)}.\nTo run them again, run: ${rerun}\n${back}`;
}

/** Warns about the migrations that the data lacks. They are never rerun unasked, because one may be why it is restored. */
export function warnOfMigrations(
  ws: WorkspaceView,
  volume: string,
  source: DataSource,
  { workload, releases }: { readonly workload: Workload; readonly releases: readonly ReleaseFacts[] },
): LaterMigrations[] {
  if (source.isForeign) return [];
  const later = stacksUsing(volume, workload).flatMap(
    (stack) =>
      laterMigrations(
        source,
        releases.filter((one) => one.stack === stack),
      ) ?? [],
  );
  for (const one of later) ws.tell('stack_warning', describeLater(volume, one));
  return later;
}
