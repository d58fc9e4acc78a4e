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
  chooseNamedFile,
  isFileId,
  newestFull,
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
import { type FileSearch, isNamedFile, isStoredObject, openNamedFile } from './formats/named-file.ts';
import { isStoreUrl, knownPlaces } from './store-access.ts';
import { foldersOfKeys } from './key-folders.ts';

export interface BackupChoice extends DestinationChoice {
  /** An ID, a name or `latest`. */
  readonly id: string;
  /** Accept a backup that is damaged, or whose signer is no longer trusted. */
  readonly force?: boolean | undefined;
}

export type AnyEntry = FullEntry | FileEntry;
export type Search = BackupChoice & BackupRequest & FileSearch;

export interface ChosenBackup extends OpenCatalog {
  readonly entry: CatalogEntry;
}

export type ChosenFull = FullEntry & ChosenBackup;

export function requireBackupId(id: string): void {
  if (id !== 'latest' && !BACKUP_ID.test(id) && !isBackupName(id))
    throw new BeltError('usage', `Invalid backup ID '${id.slice(0, 100)}'`, {
      hint: 'Use latest, or an ID or name from belt backup ls. Specify a destination with --from.',
    });
}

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
  const [newest = destination, ...earlier] = await foldersOfKeys(ws, destination, search);
  const catalog = followsMoves ? await listAcrossMoves(ws, newest, search) : await listFullBackups(newest);
  const entries = [...catalog.entries];
  for (const folder of earlier) entries.push(...(await listFullBackups(folder)).entries);
  return { catalogs: [{ ...catalog, entries }], notFound: noBackups(destination.to) };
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
  return [location.replace(/\/([0-9a-f]{32})\/?$/, '/cluster-$1')];
}

/** Every destination that may have a full backup. One that cannot be read only causes a warning. */
async function listAllDestinations(ws: WorkspaceView, choice: DestinationChoice): Promise<Catalog<FullEntry>[]> {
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
  return catalogs;
}

type Listed = Catalogs & { readonly files: readonly FileEntry[] };

const noCatalogs = ({ location }: Search): Catalogs => ({
  catalogs: [],
  notFound: noBackups(location ?? 'any known destination'),
});

async function listFiles(
  ws: WorkspaceView,
  search: Search,
  full: Catalogs,
  withArchives: boolean,
): Promise<FileEntry[]> {
  const { id, purpose } = search;
  if (!isFileId(id) && (id !== 'latest' || purpose === 'data')) return [];

  const stateFiles = await listStateFiles(ws, search);
  const hasFull = full.catalogs.some(({ entries }) => entries.some(({ isCurrent }) => isCurrent));
  const archives = withArchives || !hasFull ? await listAllArchives(ws, search) : [];
  if (!isBeltError(stateFiles)) return fileEntries(stateFiles, archives);

  if (!hasFull) ws.tell('old_backup', `Failed to list the state files of earlier releases: ${stateFiles.message}`);
  return fileEntries([], archives);
}

/** Lists what the search can select. Archives take a request for each volume, so they are left out unless they count. */
export async function listBackupsFor(
  ws: WorkspaceView,
  search: Search,
  { withArchives = false } = {},
): Promise<Listed> {
  const { id, location } = search;
  if (!isFileId(id)) requireBackupId(id);

  const listNamed = async (file: string): Promise<Listed> => ({
    ...noCatalogs(search),
    files: [{ ...(await openNamedFile(ws, file, search)), isNamed: true }],
  });
  if (location !== undefined && isNamedFile(ws, location)) return listNamed(location);

  const full = isFileId(id) ? noCatalogs(search) : await listDestination(ws, search);
  const files = await listFiles(ws, search, full, withArchives);
  const isEmpty = full.catalogs.length === 0 && files.length === 0;
  if (isEmpty && location !== undefined && (await isStoredObject(ws, location, search))) return listNamed(location);

  return { ...full, files };
}

const isStateFile = (entry: AnyEntry | BeltError | undefined): boolean =>
  entry !== undefined && !isBeltError(entry) && entry.format === 'swarm backup';

/** A file only shows its exact time, and whether it is intact and trusted, once it is open. */
async function chooseAfterOpening(ws: WorkspaceView, search: Search): Promise<Choice<AnyEntry>> {
  const list = await listBackupsFor(ws, search);
  if (list.files[0]?.isNamed) return chooseNamedFile<AnyEntry>(list, search);

  const choice = chooseBackup<AnyEntry>(list, search);
  const isChosen = isStateFile(choice.result);
  if (search.id !== 'latest' || !(isChosen || isStateFile(choice.rival))) return choice;

  const force = isChosen && search.force === true;
  const files = await openNewestFile(ws, list.files, { ...search, force, isCheck: search.purpose === 'inspect' });
  return chooseBackup<AnyEntry>({ ...list, files }, search);
}

/** Reports the warnings of {@link chooseBackup}, and throws its refusal. */
export async function findBackup(ws: WorkspaceView, search: Search): Promise<ChosenFull | FileEntry> {
  const { result, warnings } = await chooseAfterOpening(ws, search);
  for (const { code, message } of warnings) ws.tell(code, message);
  if (isBeltError(result)) throw result;

  if (result.format !== 'backup') return result;
  assert(result.entry !== null, 'an unreadable backup is never chosen');
  return { ...result, entry: result.entry };
}

/** The full backups that may have data for a file that was selected by its ID. */
export async function catalogBeside(ws: WorkspaceView, choice: DestinationChoice): Promise<OpenCatalog | null> {
  return newestFull(await listAllDestinations(ws, choice));
}
