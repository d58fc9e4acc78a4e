/** The files of `belt swarm backup` and `belt volume backup`, as entries of the catalog. A run's timestamp is its ID. */
import type { BackupChoice } from '../backups/inspect-backups.ts';
import { failureIn, cmd, BeltError } from '../../errors.ts';
import type { DataChoice } from './data-source.ts';
import type { DestinationChoice } from '../backup-store/destination.ts';
import { findBackups, type FoundArchive } from './restore-copy.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { backupFilesIn } from './newest-backup.ts';
import { clusterExists } from '../../state/cluster.ts';
import { storedVolumes, resolveLocation, knownDestinations } from '../backup-store/volume-storage.ts';
import { timeOfStamp, newestBackup } from '../../planning/volumes/backups.ts';
import { stampIn } from '../backup-store/backup-locations.ts';

export type OlderArchive = FoundArchive & { readonly volume: string };

export interface OlderBackup {
  readonly id: string;
  /** The copies of a file with the cluster's state. */
  readonly files: readonly string[];
  readonly archives: readonly OlderArchive[];
}

export const isOlderId = (id: string): boolean =>
  /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d-\d{3}Z$/.test(id) && !Number.isNaN(timeOfStamp(id));

/** Archives are stored under the cluster's ID and signed by its CA, so they require the cluster's folder. */
async function findArchives(ws: WorkspaceView, location: string | undefined): Promise<OlderArchive[]> {
  if (!clusterExists(ws.home, ws.clusterName)) return [];

  const archives: OlderArchive[] = [];
  for (const to of location === undefined ? [null, ...knownDestinations(ws)] : [resolveLocation(ws, location)]) {
    const volumes = await storedVolumes(ws, to).catch((error: unknown) => {
      ws.tell('volume_backup', `Failed to list the volume archives in ${to}: ${failureIn(error).message}`);
      return [];
    });
    for (const volume of volumes)
      for (const one of await findBackups(ws, volume, [to])) archives.push({ ...one, volume });
  }
  return archives;
}

/** The backups in `location`, or in all known locations. Newest first. */
export async function listOlderBackups(ws: WorkspaceView, { location }: DestinationChoice): Promise<OlderBackup[]> {
  const files = Map.groupBy(
    (await backupFilesIn(ws, location)).map(({ file }) => file),
    stampIn,
  );
  const archives = Map.groupBy(await findArchives(ws, location), ({ stamp }) => stamp);
  const ids = [...new Set([...files.keys(), ...archives.keys()])].filter(isOlderId).sort().reverse();
  return ids.map((id) => ({ id, files: files.get(id) ?? [], archives: archives.get(id) ?? [] }));
}

/** Throws `usage` if there is none with that ID. */
export async function findOlderBackup(ws: WorkspaceView, choice: BackupChoice): Promise<OlderBackup> {
  const found = (await listOlderBackups(ws, choice)).find(({ id }) => id === choice.id);
  if (found === undefined) throw new BeltError('usage', `Backup ${choice.id} not found`, { hint: cmd`belt backup ls` });
  return found;
}

export function archiveOf({ archives }: OlderBackup, { volume, node }: DataChoice): OlderArchive | undefined {
  return newestBackup(
    archives.filter((one) => one.volume === volume),
    node ?? null,
    true,
  );
}
