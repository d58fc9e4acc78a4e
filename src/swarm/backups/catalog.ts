/**
 * The backups in a destination, checked against its file listing. A backup exists once its manifest does, which is
 * written last. operations/recovery/README.md describes the layout.
 */
import { isDeepStrictEqual } from 'node:util';
import * as v from 'valibot';
import { hash } from 'node:crypto';

import { eachOf } from '../../concurrency/fan-out.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import { type FileStore, isNotFound, readWhole } from '../../files/file-store.ts';
import type { StoredObject } from '../../files/object-store.ts';
import {
  BACKUP_ID,
  BackupManifest,
  type CatalogEntry,
  contentFile,
  resticSnapshotsOf,
  storedFilesOf,
} from '../../planning/backups/manifest.ts';
import { readDocument, signDocument, type WriterKeys } from './keys.ts';
import { Repository } from './repository.ts';
import {
  type DataHistory,
  DataSwitch,
  mergeHistories,
  RestoreMark,
  splitHistory,
} from '../../planning/backups/history.ts';

/** One cluster's folder in a destination. */
export interface Destination {
  /** As the operator names it. */
  readonly to: string;
  readonly store: FileStore;
  readonly keys: WriterKeys;
}

export interface BackupCatalog {
  /** Newest first. */
  readonly entries: readonly CatalogEntry[];
  /** Manifests that are damaged, or were written by a newer release. */
  readonly unreadable: readonly { readonly id: string; readonly error: BeltError }[];
  /** The switches and restores that the destination knows. If their file is unreadable, `latest` cannot be decided. */
  readonly history: DataHistory;
  readonly historyError: BeltError | null;
  /** The size of every file in the folder. */
  readonly files: ReadonlyMap<string, number>;
}

const DOCUMENT_BYTES_MAX = 64 * 1024 * 1024;
export const REQUEST_CONCURRENCY = 8;
/** Small manifests are read together, so that the usual number of backups takes one round trip to the store. */
const SMALL_MANIFESTS = { bytes: 64 * 1024, concurrency: 64, bytesMax: 8 * 1024 * 1024 } as const;

/** The files of a repository after its last change. Without it, only restic could notice that a pack is missing. */
const Inventory = v.object({ config: v.string(), files: v.array(v.tuple([v.string(), v.number()])) });
export type Inventory = v.InferOutput<typeof Inventory>;

export const manifestFile = (id: string): string => `catalog/${id}.json`;
export const inventoryFile = (repository: string): string => `${repository}/inventory.json`;
/** Marks a file or a repository as damaged, so that no later backup builds on it. */
export const damageMarker = (place: string): string => `damaged/${place.replace('/', '_')}`;

async function read<T>(
  { store, keys }: Destination,
  name: string,
  schema: v.GenericSchema<unknown, T>,
  bytesMax = DOCUMENT_BYTES_MAX,
): Promise<T> {
  return readDocument(keys, name, String(await readWhole(store, name, bytesMax)), schema);
}

const MANIFEST_VERSION = 2;

export function writeManifest({ store, keys }: Destination, manifest: BackupManifest): Promise<void> {
  const name = manifestFile(manifest.id);
  return store.put(name, signDocument(keys, name, v.parse(BackupManifest, manifest), MANIFEST_VERSION));
}

/** belt 0.5 only knows the first file, and would drop the stamps when it rewrites that. */
const HISTORY_FILES = { marks: 'history.json', switches: 'switches.json' } as const;

type StoredHistory = Pick<BackupCatalog, 'history' | 'historyError'>;
const NO_HISTORY: StoredHistory = { history: [], historyError: null };

async function readHistoryFile(destination: Destination, file: string): Promise<StoredHistory> {
  const entry: v.GenericSchema<unknown, RestoreMark> = file === HISTORY_FILES.marks ? RestoreMark : DataSwitch;
  try {
    return { history: await read(destination, file, v.array(entry)), historyError: null };
  } catch (error) {
    if (isNotFound(error)) return NO_HISTORY;
    if (isBeltError(error, 'state_damaged') || isBeltError(error, 'state_newer'))
      return { history: [], historyError: error };
    throw error;
  }
}

async function readHistory(destination: Destination, files: BackupCatalog['files']): Promise<StoredHistory> {
  const readIfPresent = async (file: string): Promise<StoredHistory> =>
    files.has(file) ? readHistoryFile(destination, file) : NO_HISTORY;
  const [marks, switches] = await Promise.all([
    readIfPresent(HISTORY_FILES.marks),
    readIfPresent(HISTORY_FILES.switches),
  ]);
  return {
    history: mergeHistories(marks.history, switches.history),
    historyError: marks.historyError ?? switches.historyError,
  };
}

/** Adds the marks that the destination lacks, and replaces a damaged file. Returns the whole history. */
export async function addToHistory(destination: Destination, added: DataHistory): Promise<DataHistory> {
  const [marks, switches] = await Promise.all([
    readHistoryFile(destination, HISTORY_FILES.marks),
    readHistoryFile(destination, HISTORY_FILES.switches),
  ]);
  for (const { historyError } of [marks, switches]) if (historyError?.code === 'state_newer') throw historyError;

  const merged = mergeHistories(marks.history, switches.history, added);
  const parts = splitHistory(merged);
  const write = async (file: string, stored: StoredHistory, content: DataHistory): Promise<void> => {
    if (stored.historyError !== null || !isDeepStrictEqual(content, stored.history))
      await destination.store.put(file, signDocument(destination.keys, file, content));
  };
  // A mark without its stamp would look like a restore by belt 0.5.
  await write(HISTORY_FILES.switches, switches, parts.switches);
  await write(HISTORY_FILES.marks, marks, parts.marks);
  return merged;
}

/** Consecutive backups list mostly the same layers. Sharing those objects keeps a large catalog small in memory. */
function layerSharer(): (manifest: BackupManifest) => BackupManifest {
  const known = new Map<string, BackupManifest['layers'][number]>();
  return (manifest) => ({
    ...manifest,
    layers: manifest.layers.map((layer) => {
      const same = known.get(layer.sha256);
      if (same?.file === layer.file && same.digest === layer.digest) return same;
      known.set(layer.sha256, layer);
      return layer;
    }),
  });
}

/** Null while the repository is being pruned. */
export const readInventory = (destination: Destination, repository: string): Promise<Inventory | null> =>
  read(destination, inventoryFile(repository), Inventory).catch((error: unknown) =>
    isNotFound(error) ? null : Promise.reject(error),
  );

/** A node can add an index file that restic rejects. Earlier snapshots only require those of the last inventory. */
export async function openForRestore(destination: Destination, place: string): Promise<Repository> {
  const repository = await Repository.open(destination.store.within(place));
  const inventory = await readInventory(destination, place).catch((error: unknown) =>
    isBeltError(error, 'state_damaged') ? null : Promise.reject(error),
  );
  if (inventory === null) return repository;

  const known = new Set(inventory.files.map(([file]) => file));
  for (const file of repository.files.keys())
    if (file.startsWith('index/') && !known.has(file)) repository.files.delete(file);
  return repository;
}

export async function writeInventory(destination: Destination, place: string, repository: Repository): Promise<void> {
  const { store, keys } = destination;
  const config = hash('sha256', await readWhole(repository.store, 'config', 65_536));
  const files = [...repository.files].filter(([file]) => !file.startsWith('snapshots/'));
  await store.put(inventoryFile(place), signDocument(keys, inventoryFile(place), { config, files }));
}

/** Reads no data. Rejects if the destination fails, because that must not look like damage. */
export async function readBackupCatalog(destination: Destination): Promise<BackupCatalog> {
  const found: Omit<CatalogEntry, 'damage'>[] = [];
  const unreadable: BackupCatalog['unreadable'][number][] = [];
  const shareLayers = layerSharer();
  const manifests = await destination.store.list('catalog');
  const areSmall = manifests.every(({ bytes }) => bytes <= SMALL_MANIFESTS.bytes);
  const bytesMax = areSmall ? SMALL_MANIFESTS.bytesMax : DOCUMENT_BYTES_MAX;

  const readOne = async ({ name, storedAt }: StoredObject): Promise<void> => {
    const id = name.slice(0, -'.json'.length);
    if (!name.endsWith('.json') || !BACKUP_ID.test(id)) return;
    try {
      const manifest = await read(destination, manifestFile(id), BackupManifest, bytesMax);
      found.push({ manifest: shareLayers(manifest), storedAt });
    } catch (error) {
      if (isBeltError(error, 'state_damaged') || isBeltError(error, 'state_newer')) unreadable.push({ id, error });
      else if (!isNotFound(error)) throw error;
    }
  };
  await eachOf(manifests, readOne, areSmall ? SMALL_MANIFESTS.concurrency : REQUEST_CONCURRENCY);

  const repositories = [
    ...new Set(found.flatMap(({ manifest }) => resticSnapshotsOf(manifest).map(({ repository }) => repository))),
  ];
  const inventories = new Map<string, Inventory | BeltError | null>();
  const keepDamage = (error: unknown): BeltError | Promise<never> =>
    isBeltError(error, 'state_damaged') ? error : Promise.reject(error);
  await eachOf(
    repositories,
    async (one) => inventories.set(one, await readInventory(destination, one).catch(keepDamage)),
    REQUEST_CONCURRENCY,
  );
  // The listing comes last, so that it has the files of everything that was read.
  const files = new Map((await destination.store.list('', true)).map(({ name, bytes }) => [name, bytes]));
  const broken = new Map(
    [...inventories].map(([place, inventory]) => [place, repositoryDamage(place, inventory, files)]),
  );
  const entries = found
    .filter(({ manifest }) => files.has(manifestFile(manifest.id)))
    .map((entry): CatalogEntry => {
      const checks = [
        ...storedFilesOf(entry.manifest).map(({ file, bytes }) => [file, fileDamage(file, bytes, files)] as const),
        ...resticSnapshotsOf(entry.manifest).map(
          (one) => [contentFile(one), broken.get(one.repository) ?? fileDamage(contentFile(one), null, files)] as const,
        ),
      ];
      return { ...entry, damage: new Map(checks.flatMap(([file, why]) => (why === null ? [] : [[file, why]]))) };
    });
  const restores = await readHistory(destination, files);
  return {
    entries: entries.toSorted((a, b) => (a.manifest.id < b.manifest.id ? 1 : -1)),
    unreadable,
    files,
    ...restores,
  };
}

function fileDamage(file: string, bytes: number | null, files: BackupCatalog['files']): string | null {
  const size = files.get(file);
  if (size === undefined) return `${file} is missing`;
  if (size !== (bytes ?? size)) return `${file} has ${size} bytes instead of ${bytes}`;
  return files.has(damageMarker(file)) ? `${file} failed a checksum test` : null;
}

function repositoryDamage(
  place: string,
  inventory: Inventory | BeltError | null,
  files: BackupCatalog['files'],
): string | null {
  if (inventory instanceof BeltError) return inventory.message;
  if (files.has(damageMarker(place))) return `A file of ${place} failed a checksum test`;
  for (const [file, bytes] of inventory !== null && files.has(inventoryFile(place)) ? inventory.files : []) {
    const why = fileDamage(`${place}/${file}`, bytes, files);
    if (why !== null) return why;
  }
  for (const folder of inventory === null ? ['keys', 'index', 'data'] : [])
    if (![...files.keys()].some((file) => file.startsWith(`${place}/${folder}/`)))
      return `${place}/${folder} is missing`;
  return fileDamage(`${place}/config`, null, files);
}
