/** The folders of a destination's former keys, as retention reads them. */
import * as v from 'valibot';

import { gather } from '../../concurrency/fan-out.ts';
import { isBeltError } from '../../errors.ts';
import { readWhole } from '../../files/file-store.ts';
import { type FormerFolder, findSuccessors, isComplete, type Successors } from '../../planning/backups/former-keys.ts';
import type { CatalogEntry } from '../../planning/backups/manifest.ts';
import { type BackupCatalog, type Destination, readBackupCatalog } from '../../swarm/backups/catalog.ts';
import { keyIdOf, readDocument, signDocument } from '../../swarm/backups/keys.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { OpenDestination, WriterTarget } from './destination.ts';
import { foldersOfKeys } from './key-folders.ts';

/** The controller's secret with the writer keys of those folders. It had each of them while that key was current. */
export const FORMER_KEYS_SECRET = 'former-backup-keys';
export type FormerWriter = Pick<WriterTarget, 'to' | 'keys'>;

const SUCCESSORS_FILE = 'successors.json';
const SUCCESSORS_BYTES_MAX = 16 << 20;

export interface ReadFolder extends FormerFolder {
  readonly destination: Destination;
  readonly catalog: BackupCatalog;
  /** The successors are final, and must be stored before a backup on either side is removed. */
  readonly hasNewSuccessors: boolean;
}

/** The secret that lets the schedule prune the folders before `destination`. Its value is null if there are none. */
export async function formerKeysSecret(
  ws: WorkspaceView,
  destination: OpenDestination,
  identity: string | undefined,
): Promise<{ readonly name: string; readonly value: string | null; readonly label: string }> {
  const folders = await foldersOfKeys(ws, destination, { identity });
  const writers = await gather(folders.slice(folders.indexOf(destination) + 1), 1, async ({ to, keys, store }) =>
    (await store.list('catalog')).length === 0 ? [] : [{ to, keys } satisfies FormerWriter],
  );
  const value = writers.length === 0 ? null : JSON.stringify(writers);
  return { name: FORMER_KEYS_SECRET, value, label: 'The keys of the earlier volume backups there, to prune them' };
}

/** Without successors, the last backup of all data stays, so a damaged file loses nothing. */
async function readSuccessors({ store, keys }: Destination): Promise<Successors> {
  const text = String(await readWhole(store, SUCCESSORS_FILE, SUCCESSORS_BYTES_MAX));
  try {
    return readDocument(keys, SUCCESSORS_FILE, text, v.record(v.string(), v.string()));
  } catch (error) {
    if (isBeltError(error, 'state_damaged')) return {};
    throw error;
  }
}

export const writeSuccessors = ({ destination: { store, keys }, successors }: ReadFolder): Promise<void> =>
  store.put(SUCCESSORS_FILE, signDocument(keys, SUCCESSORS_FILE, successors));

/** `destinations` has the newest key first, and `retired` the IDs of the keys that are recorded as replaced. */
export async function readFormerFolders(
  current: readonly CatalogEntry[],
  destinations: readonly Destination[],
  retired: readonly string[],
): Promise<ReadFolder[]> {
  const folders: ReadFolder[] = [];
  const later = [...current];

  for (const destination of destinations) {
    const catalog = await readBackupCatalog(destination);
    const { entries, files } = catalog;
    const isSetAside = !retired.includes(keyIdOf(destination.keys));
    const isStored = files.has(SUCCESSORS_FILE);
    const successors = isStored ? await readSuccessors(destination) : findSuccessors(entries, later);

    const hasNewSuccessors = !isStored && !isSetAside && entries.length > 0 && later.some(isComplete);
    folders.push({ destination, catalog, entries, successors, isSetAside, hasNewSuccessors });
    later.push(...entries);
  }
  return folders;
}
