/** Lists the state files and volume archives of belt 0.8 and earlier. The timestamp of a run is its ID. */
import path from 'node:path';

import { type BeltError, failureIn, isBeltError } from '../../../errors.ts';
import { isNotFound } from '../../../files/file-store.ts';
import { isFileId, type ListEntry } from '../../../planning/backups/choose.ts';
import type { Archive } from '../../../planning/backups/choose-data.ts';
import { timeOfStamp } from '../../../planning/volumes/backups.ts';
import { clusterExists } from '../../../state/cluster.ts';
import { isFolder } from '../../../state/find-home.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { findBackupFile, type OpenBackup, type OpenOptions, readBackup } from '../backup-files.ts';
import { stampIn } from '../backup-locations.ts';
import { cachedDestination, type DestinationChoice, ownDirectory } from '../destination.ts';
import { knownDestinations, resolveLocation } from '../volume-storage.ts';
import { listArchives } from './volume-archives.ts';

export interface FileEntry extends ListEntry {
  readonly format: 'swarm backup' | 'volume backup';
  /** The copies of the file with the cluster's state. */
  readonly files: readonly string[];
  readonly archives: readonly Archive[];
  /** The file with the cluster's state, once it has been read. */
  readonly open: OpenBackup | null;
  /** Set if the operator has named the file with `--from`. */
  readonly isNamed?: true;
}

/** The default destination of `belt backup`, if it is a directory outside the cluster's folder. It may have files too. */
function destinationFolder(ws: WorkspaceView): string | null {
  const { location } = clusterExists(ws.home, ws.clusterName) ? cachedDestination(ws) : {};
  return location !== undefined && location !== ownDirectory(ws) && isFolder(location) ? location : null;
}

async function filesIn(ws: WorkspaceView, location: string, choice: DestinationChoice): Promise<string[] | BeltError> {
  const newest = await findBackupFile(ws, location, choice).catch(failureIn);
  if (isBeltError(newest)) return isNotFound(newest) ? [] : newest;
  return [newest, ...(newest.older ?? [])].map(({ file }) => file);
}

/** The files with the cluster's state in `location`, or in all known locations. An error says why they are unknown. */
export async function listStateFiles(ws: WorkspaceView, choice: DestinationChoice): Promise<string[] | BeltError> {
  const files = await filesIn(ws, choice.location ?? 'latest', choice);
  const folder = choice.location === undefined ? destinationFolder(ws) : null;
  if (folder === null || isBeltError(files)) return files;

  const more = await filesIn(ws, folder, choice);
  return isBeltError(more) ? more : [...files, ...more];
}

/** The archives in `location`, or in all known locations. */
export async function listAllArchives(ws: WorkspaceView, { location }: DestinationChoice): Promise<readonly Archive[]> {
  if (!clusterExists(ws.home, ws.clusterName)) return [];

  const destinations = location === undefined ? [null, ...knownDestinations(ws)] : [resolveLocation(ws, location)];
  return (await listArchives(ws, destinations)).archives;
}

export function entryOf(id: string, files: readonly string[], archives: readonly Archive[]): FileEntry {
  const [file] = files;
  const common = {
    id,
    name: null,
    takenAt: timeOfStamp(id),
    condition: 'partial',
    isCurrent: true,
    error: null,
    files,
    archives,
    open: null,
  } as const;
  if (file !== undefined) {
    const problems = ['This format lacks bind mounts, schedules and the controller'];
    return { ...common, format: 'swarm backup', location: file, state: 'all', problems };
  }

  const location = path.dirname(path.dirname(archives[0]?.file ?? ''));
  const problems = ["This format lacks the cluster's state"];
  return { ...common, format: 'volume backup', location, state: 'none', problems };
}

/** One entry for each run, newest first. A file with a name of the operator's own has none. */
export function fileEntries(stateFiles: readonly string[], archives: readonly Archive[]): FileEntry[] {
  const filesOf = Map.groupBy(stateFiles, stampIn);
  const archivesOf = Map.groupBy(archives, ({ stamp }) => stamp);
  const ids = [...new Set([...filesOf.keys(), ...archivesOf.keys()])].filter(isFileId).sort().reverse();
  return ids.map((id) => entryOf(id, filesOf.get(id) ?? [], archivesOf.get(id) ?? []));
}

/**
 * Reads the newest intact file in `location`, and returns only its entry. If none can be read, returns the newest entry
 * with the error.
 */
export async function openNewestFile(
  ws: WorkspaceView,
  entries: readonly FileEntry[],
  { location, ...options }: DestinationChoice & OpenOptions,
): Promise<FileEntry[]> {
  const withState = entries.filter(({ state }) => state !== 'none');
  const folder = path.dirname(path.resolve(ws.ports.cwd, withState[0]?.location ?? ''));
  const searched = location ?? (folder === destinationFolder(ws) ? folder : 'latest');
  const open = await readBackup(ws, searched, options).catch(failureIn);
  if (isBeltError(open)) return withState.slice(0, 1).map((entry) => ({ ...entry, error: open }));

  return withState
    .filter(({ id }) => id === stampIn(open.file))
    .map((entry) => ({ ...entry, open, location: open.file, takenAt: Date.parse(open.backup.agents.takenAt) }));
}
