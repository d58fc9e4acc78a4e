/** Compares the files of `belt swarm backup` with the backups of `belt backup`, so that `latest` covers both. */
import path from 'node:path';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { isNotFound } from '../../files/file-store.ts';
import { formatCommand } from '../../hint.ts';
import { timeOfId } from '../../planning/backups/manifest.ts';
import { stampOf } from '../../planning/volumes/backups.ts';
import { clusterExists } from '../../state/cluster.ts';
import { isFolder } from '../../state/find-home.ts';
import { type BackupCatalog, readBackupCatalog } from '../../swarm/backups/catalog.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type OpenDestination, openDestination } from '../backup-store/destination.ts';
import type { BackupChoice, ChosenBackup } from '../backups/inspect-backups.ts';
import { isStoreUrl, knownPlaces } from '../backup-store/store-access.ts';
import { backupsFolder, findBackupFile, type OpenOptions, readBackup } from '../backup-store/backup-files.ts';
import { type FoundBackup, stampIn } from '../backup-store/backup-locations.ts';
import { laterDestinations } from '../backups/moved-schedule.ts';
import { currentEntries } from '../../planning/backups/history.ts';

/** A destination of `belt backup`, and its newest backup of the cluster's state. */
export interface CatalogBackup {
  readonly destination: OpenDestination;
  readonly catalog: BackupCatalog;
  readonly id: string;
  readonly takenAt: number;
}

/** `file` is `latest`, a directory, a URL or a file. */
type FileChoice = OpenOptions & { readonly file: string };

const newestOf = <T extends { readonly takenAt: number }>(backups: readonly T[]): T | undefined =>
  backups.toSorted((a, b) => b.takenAt - a.takenAt)[0];

/** The destinations that `file` stands for. Undefined is the default one. */
function locationsFor(ws: WorkspaceView, { file, identity }: FileChoice): (string | undefined)[] {
  const hasFolder = clusterExists(ws.home, ws.clusterName);
  if (!hasFolder && (file === 'latest' || identity === undefined)) return [];

  if (file === 'latest') {
    const stores = knownPlaces(ws).map(({ to }) => to);
    return [undefined, backupsFolder(ws), ...stores.filter(isStoreUrl)];
  }
  if (!isStoreUrl(file)) return isFolder(path.resolve(ws.ports.cwd, file)) ? [file] : [];
  // Scheduled files are stored under the cluster's ID, next to the cluster's folder of `belt backup`.
  return file.endsWith('.age') ? [] : [file.replace(/\/([0-9a-f]{32})\/?$/, '/cluster-$1')];
}

/** An unreadable backup counts too, so that a restore reports it instead of skipping it. */
async function newestAt(destination: OpenDestination): Promise<CatalogBackup | undefined> {
  const catalog = await readBackupCatalog(destination);
  const newest = newestOf([
    ...currentEntries(catalog.entries, catalog.history)
      .map(({ manifest }) => manifest)
      .filter(({ missing }) => missing.every(({ part }) => part !== 'state')),
    ...catalog.unreadable.map(({ id }) => ({ id, takenAt: timeOfId(id) })),
  ]);
  return newest && { destination, catalog, id: newest.id, takenAt: newest.takenAt };
}

/** Undefined if there is none, or if `choice` names one file. Warns about destinations that cannot be read. */
export async function newestCatalogBackup(ws: WorkspaceView, choice: FileChoice): Promise<CatalogBackup | undefined> {
  const found: CatalogBackup[] = [];
  const failures = new Set<string>();
  for (const location of locationsFor(ws, choice)) {
    try {
      const destination = await openDestination(ws, { location, identity: choice.identity });
      if (found.some((one) => one.destination.to === destination.to)) continue;
      const newest = await newestAt(destination);
      if (newest !== undefined) found.push(newest);
      for await (const later of laterDestinations(ws, destination, choice)) {
        const moved = await newestAt(later);
        if (moved !== undefined) found.push(moved);
      }
    } catch (error) {
      if (!isNotFound(error)) failures.add(failureIn(error).message);
    }
  }

  for (const failure of failures) ws.tell('old_backup', `Failed to check for a newer backup: ${failure}`);
  return newestOf(found);
}

/** The files of `belt swarm backup` in `location`, or in all known locations. Newest first. */
export async function backupFilesIn(ws: WorkspaceView, location = 'latest'): Promise<FoundBackup[]> {
  const newest = await findBackupFile(ws, location).catch(failureIn);
  if (isBeltError(newest)) return [];
  return [newest, ...(newest.older ?? [])].filter(({ file }) => stampIn(file) !== '');
}

/** The intact file that `choice` selects, if it was written after `takenAt`. Throws if such a file is not trusted. */
export async function newerFile(ws: WorkspaceView, choice: FileChoice, takenAt: number): Promise<string | undefined> {
  const [newest] = await backupFilesIn(ws, choice.file);
  if (newest === undefined || stampIn(newest.file) <= stampOf(takenAt)) return undefined;

  try {
    const { file, backup } = await readBackup(ws, choice.file, choice);
    return Date.parse(backup.agents.takenAt) > takenAt ? file : undefined;
  } catch (error) {
    if (!isBeltError(error, 'state_damaged')) throw error;
    ws.tell('backup_damaged', error.message);
    return undefined;
  }
}

/**
 * Throws `refused` if `belt backup restore latest` would pass over a newer file. With `--from` it only warns, because
 * unattended scripts use that form, and a file has neither the settings nor all of the data.
 */
export async function checkLatest(ws: WorkspaceView, choice: BackupChoice, { entry }: ChosenBackup): Promise<void> {
  if (choice.id !== 'latest') return;
  const { id, takenAt } = entry.manifest;
  const { location = 'latest', identity } = choice;
  const newer = await newerFile(ws, { file: location, identity, force: false }, takenAt).catch(failureIn);
  if (newer === undefined) return;
  if (isBeltError(newer))
    return ws.tell('old_backup', `Failed to open a file that is newer than ${id}: ${newer.message}`);

  const message = `${newer} has newer cluster state than backup ${id}`;
  const key = identity === undefined ? [] : ['--identity', identity];
  const newest = cmd`belt swarm restore ${location} ${key} --create --dry-run`;
  if (choice.location !== undefined)
    return ws.tell('old_backup', `${message}. To use it, run ${formatCommand(newest)}`);
  throw new BeltError('refused', message, {
    hint: {
      commands: [newest, cmd`belt backup restore ${[id, ...key]} --create --dry-run`],
      text: 'The older backup also restores images, bind mounts and settings.',
    },
  });
}
