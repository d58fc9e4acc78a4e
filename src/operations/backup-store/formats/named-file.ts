/** Opens the one file that `--from` names: a state file or a volume archive of belt 0.8 or earlier, under any name. */
import { statSync } from 'node:fs';
import path from 'node:path';

import { BeltError, failureIn, isBeltError } from '../../../errors.ts';
import { type FileStore, readWhole } from '../../../files/file-store.ts';
import { parseStoreUrl } from '../../../files/object-store.ts';
import type { BackupRequest } from '../../../planning/backups/choose.ts';
import type { Archive } from '../../../planning/backups/choose-data.ts';
import { ARCHIVE_SUFFIX, MANIFEST_SUFFIX, stampOf } from '../../../planning/volumes/backups.ts';
import { listSome } from '../../../planning/volumes/messages.ts';
import { clusterExists } from '../../../state/cluster.ts';
import { Checksum, MANIFEST_BYTES_MAX, type Manifest, readManifest } from '../../../swarm/volumes/backup-archive.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { type OpenBackup, openFound, readBackup } from '../backup-files.ts';
import { isOnManager, stampIn, storedFile } from '../backup-locations.ts';
import type { DestinationChoice } from '../destination.ts';
import { filesAt, isStoreUrl } from '../store-access.ts';
import { fileAt, resolveLocation } from '../volume-storage.ts';
import { entryOf, type FileEntry } from './separate-files.ts';
import { listArchives } from './volume-archives.ts';

export interface FileSearch extends DestinationChoice, Pick<BackupRequest, 'purpose' | 'force'> {
  /** The backup is only described, so a signature that is not trusted is one of its problems, and no error. */
  readonly isListing?: boolean;
}

/** An `s3://` URL without the usual ending may still be a file. See {@link isStoredObject}. */
export function isNamedFile(ws: WorkspaceView, location: string): boolean {
  if (isStoreUrl(location)) return location.endsWith('.age');
  if (location === '-') return true;

  const stats = statSync(path.resolve(ws.ports.cwd, location), { throwIfNoEntry: false });
  return stats === undefined ? location.endsWith('.age') : !stats.isDirectory();
}

/** False if that is unknown, as with a policy that only allows the prefix itself. */
export async function isStoredObject(ws: WorkspaceView, url: string, choice: DestinationChoice): Promise<boolean> {
  if (!isStoreUrl(url) || url.endsWith('/') || parseStoreUrl(url).prefix === '') return false;

  const list = async () => (await filesAt(ws, path.posix.dirname(url), choice)).list('');
  const files = await list().catch((error: unknown) => failureIn(error) && []);
  return files.some(({ name }) => name === path.posix.basename(url));
}

/** Throws as {@link readBackup} does, and `usage` for an archive without its manifest. */
export async function openNamedFile(ws: WorkspaceView, location: string, search: FileSearch): Promise<FileEntry> {
  const mayBeArchive = location !== '-' && !isOnManager(location);
  const expectsArchive = location.endsWith(ARCHIVE_SUFFIX) || search.purpose === 'data';
  const findArchive = async (): Promise<FileEntry | null> => (mayBeArchive ? archiveEntry(ws, location, search) : null);

  const archive = expectsArchive ? await findArchive() : null;
  if (archive !== null) return archive;

  const state = await stateEntry(ws, location, search).catch(failureIn);
  if (!isBeltError(state)) return state;
  if (state.code !== 'state_damaged' && state.reason !== 'not_backup') throw state;

  // Both kinds are age files, so only a manifest identifies an archive that has been renamed.
  const renamed = expectsArchive ? null : await findArchive().catch((error: unknown) => failureIn(error) && null);
  if (renamed !== null) return renamed;
  if (!expectsArchive) throw state;
  throw new BeltError('usage', `${location} is truncated, is no volume archive, or lacks its manifest`, {
    cause: state,
    hint: `Copy the ${MANIFEST_SUFFIX} file that was written with the archive into the same directory.`,
  });
}

async function readStateFile(ws: WorkspaceView, location: string, search: FileSearch): Promise<OpenBackup> {
  const options = { ...search, force: search.force === true, isCheck: search.purpose === 'inspect' };
  if (!isStoreUrl(location) || location.endsWith('.age')) return readBackup(ws, location, options);

  return openFound(ws, storedFile(...(await fileAt(ws, location, search))), options);
}

async function stateEntry(ws: WorkspaceView, location: string, search: FileSearch): Promise<FileEntry> {
  const distrust: string[] = [];
  const open = await readStateFile(ws, location, search).catch((error: unknown) => {
    if (!search.isListing || location === '-' || !isBeltError(error, 'refused')) throw error;
    distrust.push(error.message);
    return readStateFile(ws, location, { ...search, force: true });
  });

  const takenAt = Date.parse(open.backup.agents.takenAt);
  const entry = entryOf(stampIn(location) || stampOf(takenAt), [open.file], await includedArchives(ws, open, search));
  return { ...entry, open, takenAt, problems: [...distrust, ...entry.problems] };
}

/** The destination that may have the archives of a state file. */
export function destinationNear(ws: WorkspaceView, { file, backup }: Pick<OpenBackup, 'file' | 'backup'>): string {
  if (!isStoreUrl(file)) return path.dirname(path.resolve(ws.ports.cwd, file));
  return path.posix.dirname(file).replace(`/${backup.agents.clusterId}`, '');
}

/** The archives that were taken with a state file. A cluster restore searches for them by itself. */
async function includedArchives(ws: WorkspaceView, open: OpenBackup, { purpose }: FileSearch): Promise<Archive[]> {
  const included = open.backup.volumes;
  if (included === undefined || purpose === 'restore' || !clusterExists(ws.home, ws.clusterName)) return [];

  const volumes = [...new Set(included.volumes.map(({ volume }) => volume))];
  const listIn = async (to: string | null): Promise<Archive[]> =>
    (await listArchives(ws, [to], { volumes })).archives.filter(({ stamp }) => stamp === included.stamp);

  const near = await listIn(destinationNear(ws, open));
  const found = near.length > 0 ? near : await listIn(included.to);
  const missing = included.volumes
    .filter(({ volume, node }) => !found.some((one) => one.volume === volume && one.node === node))
    .map(({ volume, node }) => `${volume} on ${node}`);
  if (missing.length > 0)
    ws.tell('volume_backup', `The archives that belong to ${open.file} were not found: ${listSome(missing)}`);
  return found;
}

/** The most manifests that are read to find the one of a renamed archive. */
const MANIFESTS_MAX = 200;

/** The signature and the checksum are verified when the archive is read. */
async function findManifest(store: FileStore, archive: string): Promise<readonly [string, Manifest] | null> {
  const files = await store.list('');
  const bytes = files.find(({ name }) => name === archive)?.bytes;
  if (bytes === undefined)
    throw new BeltError('usage', `${store.location}/${archive} not found`, { hint: 'Check the path.' });

  const names = files.flatMap(({ name }) => (name.endsWith(MANIFEST_SUFFIX) ? name : []));
  const read = async (name: string): Promise<Manifest> =>
    readManifest(String(await readWhole(store, name, MANIFEST_BYTES_MAX)), `${store.location}/${name}`, '', null);

  const usual = archive.replace(ARCHIVE_SUFFIX, MANIFEST_SUFFIX);
  if (usual !== archive && names.includes(usual)) return [usual, await read(usual)];

  const matches: (readonly [string, Manifest])[] = [];
  for (const name of names.slice(-MANIFESTS_MAX)) {
    const manifest = await read(name).catch((error: unknown) => failureIn(error) && null);
    if (manifest?.bytes === bytes) matches.push([name, manifest]);
  }
  if (matches.length <= 1) return matches[0] ?? null;

  // Archives of unchanged data often have the same size.
  const checksum = new Checksum();
  for await (const _chunk of checksum.of(store.read(archive)));
  return matches.find(([, { sha256 }]) => sha256 === checksum.sha256) ?? null;
}

async function archiveEntry(ws: WorkspaceView, location: string, search: FileSearch): Promise<FileEntry | null> {
  const file = resolveLocation(ws, location);
  const [store, name] = await fileAt(ws, file, search);
  const found = await findManifest(store, name);
  if (found === null) return null;

  const [manifestName, { volume, node, bytes, takenAt }] = found;
  const stamp = stampOf(Date.parse(takenAt));
  const manifest = `${store.location}/${manifestName}`;
  const history = { isCurrent: true, wasInUse: false, isOnlyCopy: true };
  return {
    ...entryOf(stamp, [], [{ stamp, node, volume, file, manifest, to: null, bytes, ...history }]),
    location: file,
  };
}
