/** The one list of backups in all formats, and the backup that a command takes from it. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { assert, BeltError, failureIn, isBeltError } from '../../errors.ts';
import { isNotFound } from '../../files/file-store.ts';
import {
  type BackupList,
  type BackupRequest,
  type Catalog,
  type Choice,
  chooseBackup,
  isFileId,
  noBackups,
} from '../../planning/backups/choose.ts';
import { BACKUP_ID, type CatalogEntry, isBackupName } from '../../planning/backups/manifest.ts';
import { clusterExists } from '../../state/cluster.ts';
import { isFolder } from '../../state/find-home.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { backupsFolder } from './backup-files.ts';
import { type DestinationChoice, openDestination } from './destination.ts';
import { type FullEntry, listAcrossMoves, listFullBackups, type OpenCatalog } from './formats/full-backups.ts';
import {
  type FileEntry,
  fileEntries,
  listAllArchives,
  listStateFiles,
  openNewestFile,
} from './formats/separate-files.ts';
import { isStoreUrl, knownPlaces } from './store-access.ts';

export interface BackupChoice extends DestinationChoice {
  /** An ID, a name or `latest`. */
  readonly id: string;
  /** Accept a backup that is damaged, or whose signer is no longer trusted. */
  readonly force?: boolean | undefined;
}

export type AnyEntry = FullEntry | FileEntry;
export type Search = BackupChoice & BackupRequest;

export interface ChosenBackup extends OpenCatalog {
  readonly entry: CatalogEntry;
}

export type ChosenFull = FullEntry & ChosenBackup;

export interface ChosenFile extends FileEntry {
  /** The full backups that were passed over, which may have newer data. */
  readonly beside: OpenCatalog | null;
}

export function requireBackupId(id: string): void {
  if (id !== 'latest' && !BACKUP_ID.test(id) && !isBackupName(id))
    throw new BeltError('usage', `Invalid backup ID '${id.slice(0, 100)}'`, {
      hint: 'Use latest, or an ID or name from belt backup ls. Specify a destination with --from.',
    });
}

const isFile = (location: string | undefined): boolean => location?.endsWith('.age') === true;

type Catalogs = Pick<BackupList<FullEntry>, 'catalogs' | 'notFound'>;

/** A typo or an unmounted disk is not an empty destination. */
function missingDirectory(ws: WorkspaceView, { location }: DestinationChoice): BeltError | null {
  if (location === undefined || isStoreUrl(location) || existsSync(path.resolve(ws.ports.cwd, location))) return null;
  return new BeltError('failed', `No backup found in ${location}: the directory does not exist`, {
    reason: 'not_found',
    hint: 'Check --from, and that the disk is mounted.',
  });
}

/** The destination in `location`, or the default one. */
async function listDestination(ws: WorkspaceView, search: Search): Promise<Catalogs> {
  const destination = await openDestination(ws, search).catch(failureIn);
  if (isBeltError(destination)) {
    if (!isNotFound(destination)) throw destination;
    return { catalogs: [], notFound: missingDirectory(ws, search) ?? destination };
  }

  const followsMoves = search.id === 'latest' && search.purpose !== 'data';
  const catalog = followsMoves ? await listAcrossMoves(ws, destination, search) : await listFullBackups(destination);
  return { catalogs: [catalog], notFound: noBackups(destination.to) };
}

/** The destinations that a location of separate files stands for. Undefined is the default one. */
function destinationsNear(ws: WorkspaceView, { location, identity }: DestinationChoice): (string | undefined)[] {
  const hasFolder = clusterExists(ws.home, ws.clusterName);
  if (!hasFolder && (location === undefined || identity === undefined)) return [];

  if (location === undefined) {
    const stores = knownPlaces(ws).map(({ to }) => to);
    return [undefined, backupsFolder(ws), ...stores.filter(isStoreUrl)];
  }
  if (!isStoreUrl(location)) return isFolder(path.resolve(ws.ports.cwd, location)) ? [location] : [];
  // Scheduled files are stored under the cluster's ID, next to the cluster's folder of `belt backup`.
  return isFile(location) ? [] : [location.replace(/\/([0-9a-f]{32})\/?$/, '/cluster-$1')];
}

/** Every destination that may have a full backup. One that cannot be read only causes a warning. */
async function listAllDestinations(ws: WorkspaceView, choice: DestinationChoice): Promise<Catalogs> {
  const catalogs: Catalog<FullEntry>[] = [];
  const failures = new Set<string>();
  const listFrom = async (location: string | undefined): Promise<Catalog<FullEntry> | null> => {
    const destination = await openDestination(ws, { ...choice, location });
    return catalogs.some((one) => one.location === destination.to) ? null : listAcrossMoves(ws, destination, choice);
  };

  for (const location of destinationsNear(ws, choice)) {
    let next = await listFrom(location).catch(failureIn);
    for (; next !== null && !isBeltError(next); next = next.movedTo) catalogs.push(next);
    if (next !== null && !isNotFound(next)) failures.add(next.message);
  }

  for (const failure of failures) ws.tell('old_backup', `Failed to check for a newer backup: ${failure}`);
  return { catalogs, notFound: noBackups(choice.location ?? 'any known destination') };
}

function listCatalogs(ws: WorkspaceView, search: Search): Promise<Catalogs> {
  if (search.purpose === 'newest') return listAllDestinations(ws, search);
  if (!isFileId(search.id) && !isFile(search.location)) return listDestination(ws, search);

  return Promise.resolve({ catalogs: [], notFound: noBackups(search.location ?? 'any known destination') });
}

/** Lists what the search can select. Archives take a request for each volume, so they are left out unless they count. */
export async function listBackupsFor(
  ws: WorkspaceView,
  search: Search,
  { withArchives = false } = {},
): Promise<Catalogs & { readonly files: readonly FileEntry[] }> {
  const { id, purpose } = search;
  if (!isFileId(id)) requireBackupId(id);

  const full = await listCatalogs(ws, search);
  if (!isFileId(id) && (id !== 'latest' || purpose === 'data')) return { ...full, files: [] };

  const stateFiles = await listStateFiles(ws, search);
  const hasFull = full.catalogs.some(({ entries }) => entries.some(({ isCurrent }) => isCurrent));
  const needsArchives = withArchives || (!hasFull && purpose !== 'newest');
  const archives = needsArchives && !isFile(search.location) ? await listAllArchives(ws, search) : [];
  if (!isBeltError(stateFiles)) return { ...full, files: fileEntries(stateFiles, archives) };

  if (!hasFull && purpose !== 'newest')
    ws.tell('old_backup', `Failed to list the files of belt swarm backup: ${stateFiles.message}`);
  return { ...full, files: fileEntries([], archives) };
}

const isStateFile = (entry: AnyEntry | BeltError | undefined): boolean =>
  entry !== undefined && !isBeltError(entry) && entry.format === 'swarm backup';

/** A file only shows its exact time, and whether it is intact and trusted, once it is open. */
async function chooseAfterOpening(ws: WorkspaceView, search: Search): Promise<Choice<AnyEntry>> {
  const list = await listBackupsFor(ws, search);
  const choice = chooseBackup<AnyEntry>(list, search);
  const isChosen = isStateFile(choice.result);
  if (search.id !== 'latest' || !(isChosen || isStateFile(choice.rival))) return choice;

  const force = isChosen && search.force === true;
  const files = await openNewestFile(ws, list.files, { ...search, force, isCheck: search.purpose === 'inspect' });
  return chooseBackup<AnyEntry>({ ...list, files }, search);
}

/** Reports the warnings of {@link chooseBackup}, and throws its refusal. */
export async function findBackup(ws: WorkspaceView, search: Search): Promise<ChosenFull | ChosenFile> {
  const { result, rival, warnings } = await chooseAfterOpening(ws, search);
  for (const { code, message } of warnings) ws.tell(code, message);
  if (isBeltError(result)) throw result;

  if (result.format !== 'backup') return { ...result, beside: rival?.format === 'backup' ? rival : null };
  assert(result.entry !== null, 'an unreadable backup is never chosen');
  return { ...result, entry: result.entry };
}

/** The full backups that may have data for a file that was selected by its ID. */
export async function catalogBeside(ws: WorkspaceView, choice: DestinationChoice): Promise<OpenCatalog | null> {
  const list = { ...(await listAllDestinations(ws, choice)), files: [] };
  const { result } = chooseBackup(list, { id: 'latest', purpose: 'newest', force: true });
  return isBeltError(result) ? null : result;
}
