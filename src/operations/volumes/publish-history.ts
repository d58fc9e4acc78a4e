/** Writes the history of data to the backup destinations, so that they can decide after the loss of the cluster. */
import { failureIn } from '../../errors.ts';
import { isNotFound } from '../../files/file-store.ts';
import { changesLine, type DataHistory, markKey } from '../../planning/backups/history.ts';
import { isVolumeName } from '../../planning/volumes/locate.ts';
import { addToHistory, type Destination } from '../../swarm/backups/catalog.ts';
import { requireOwner } from '../../swarm/backups/ownership.ts';
import { readBackupState, updateBackupState } from '../../swarm/backups/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readDataHistory } from '../../swarm/records/restores.ts';
import { destinationsIn, readVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { STORE_SECRET } from '../backup-store/backup-facts.ts';
import { openDestination, type OpenDestination, openWriter, type WriterTarget } from '../backup-store/destination.ts';
import { filesAt } from '../backup-store/store-access.ts';
import { folderOf, knownDestinations, listBackups, markFile } from '../backup-store/volume-storage.ts';
import { controllerSecret } from '../controller/controller-secret.ts';

/** Every destination of volume archives that the cluster or this folder knows. Null is the folder's own. */
export async function archiveDestinations(ws: WorkspaceView, swarm: Swarm): Promise<(string | null)[]> {
  return [...new Set([null, ...knownDestinations(ws), ...destinationsIn(await readVolumeBackups(swarm))])];
}

async function markArchives(ws: WorkspaceView, to: string | null, volume: string, history: DataHistory): Promise<void> {
  const listed = await listBackups(ws, to, volume);
  if (listed.backups.length === 0) return;

  const known = new Set(listed.history.map(markKey));
  const store = await filesAt(ws, folderOf(ws, to, volume));
  for (const mark of history.filter((one) => one.name === volume && changesLine(one) && !known.has(markKey(one)))) {
    const { name, node, at, from } = mark;
    await store.put(markFile(mark), Buffer.from(`${JSON.stringify({ version: 1, name, node, at, from })}\n`));
  }
}

/** The controller has the keys of a writer, and not the backup key. Null if it has none, as without a schedule. */
async function openUsual(ws: WorkspaceView): Promise<Destination | null> {
  if (!ws.ports.env['BELT_CONTROLLER']) return openDestination(ws, {});

  const secret = controllerSecret(ws, STORE_SECRET);
  return secret === null ? null : openWriter(ws, JSON.parse(secret) as WriterTarget);
}

export interface Publication {
  /** The volumes that have other data now. The schedule backs them up at once. */
  readonly changed: readonly string[];
  /** The destination that they were restored from. */
  readonly source?: OpenDestination | undefined;
  /** Makes the schedule due even if no volume has changed. */
  readonly isDue?: boolean;
}

/** A failure of a destination is a warning, because a full store must not prevent a recovery. */
export async function publishHistory(ws: WorkspaceView, swarm: Swarm, publication: Publication): Promise<void> {
  const { changed, source, isDue = changed.length > 0 } = publication;
  const [history, { schedule, last, generation }] = await Promise.all([readDataHistory(swarm), readBackupState(swarm)]);
  if (history.length === 0) return;

  const warn = (error: unknown): void => {
    if (isNotFound(error)) return;
    ws.tell(
      'old_backup',
      `Failed to record the current data in a backup destination: ${failureIn(error).message}. Until the next backup, a restore after a total loss may select the replaced data.`,
    );
  };
  const publish = async (destination: Destination | null): Promise<void> => {
    if (destination === null) return;
    // A cluster that a restored one has replaced must not decide for it. Generation 0 has never written a backup.
    if (generation !== 0) await requireOwner(destination.store, generation);
    await addToHistory(destination, history);
  };

  const usual = schedule?.entry.to ?? last?.to;
  if (source !== undefined) await publish(source).catch(warn);
  if (usual !== undefined && usual !== source?.to) await openUsual(ws).then(publish).catch(warn);

  const volumes = new Set(changed.filter(isVolumeName));
  for (const to of volumes.size === 0 ? [] : await archiveDestinations(ws, swarm))
    for (const volume of volumes) await markArchives(ws, to, volume, history).catch(warn);

  if (schedule !== null && isDue) await updateBackupState(swarm, (_state, now) => ({ dueAt: now }));
}
