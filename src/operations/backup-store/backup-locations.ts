/** Finds backups on this computer, on the managers and in object stores. */
import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';

import { asBeltError, BeltError, isBeltError } from '../../errors.ts';
import { BACKUP_BYTES_MAX } from '../../files/object-store.ts';
import { quoted } from '../../hint.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { PART_BYTES } from '../../swarm-agent/protocol/backup-calls.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { readBackupBytes } from './backup-input.ts';
import { type FileStore, readWhole } from '../../files/file-store.ts';
import { filesAt, isStoreUrl, knownPlaces, type StoreChoice, type StoreLocation } from './store-access.ts';

export interface FoundBackup {
  /** The display name. */
  readonly file: string;
  /** The managers may have written it on a schedule. */
  readonly scheduled: boolean;
  read(): Promise<Uint8Array>;
  /** For the newest of several backups: the others, newest first. */
  readonly older?: readonly FoundBackup[];
}

interface Candidate extends FoundBackup {
  /** A timestamp that sorts as text. */
  readonly name: string;
}

const NAME = /(\d{4}-\d\d-\d\dT[\d-]+Z)\.age$/;
/** The timestamp in a file's name, which sorts as text. Empty if it has none. */
export const stampIn = (file: string): string => NAME.exec(file)?.[1] ?? '';

/** Whether a display name is that of a file that a manager stores. */
export const isOnManager = (file: string): boolean => /^[\w.-]+:[\dTZ-]+\.age$/.test(file);

/** The newest backup in any location. Warns about locations that cannot be read. Throws `usage` if there is none. */
export async function latestBackup(ws: WorkspaceView): Promise<FoundBackup> {
  const { files } = ws.cluster();
  const found = inFolder(ws, path.join(files.folder, 'backups'));
  for (const location of knownPlaces(ws)) {
    try {
      const store = isStoreUrl(location.to) ? await filesAt(ws, location.to) : null;
      found.push(
        ...(store === null ? await onNodes(ws, location) : await inStore(store.within(ws.cluster().tag.clusterId))),
      );
    } catch (error) {
      if (isBeltError(error, 'interrupted')) throw error;
      ws.tell(
        'old_backup',
        `Failed to list ${location.to}, which may have a newer backup: ${asBeltError(error).message}`,
      );
    }
  }
  const newest = newestOf(found);
  if (newest === undefined) throw noBackupError(path.join(files.folder, 'backups'));
  return newest;
}

function inFolder(ws: WorkspaceView, folder: string): Candidate[] {
  if (!existsSync(folder)) return [];
  // Volume backups are in a directory of their own.
  const entries = readdirSync(folder, { withFileTypes: true }).filter((entry) => !entry.isDirectory());
  return entries.map(({ name: entry }) => {
    const file = path.join(folder, entry);
    const shown = path.relative(ws.ports.cwd, file) || file;
    return { name: stampIn(entry), file: shown, scheduled: false, read: async () => readBackupBytes(file, shown) };
  });
}

async function inStore(store: FileStore): Promise<Candidate[]> {
  return (await store.list('')).flatMap(({ name }) => (NAME.test(name) ? storedFile(store, name) : []));
}

export const storedFile = (store: FileStore, name: string): Candidate => ({
  name: stampIn(name),
  file: `${store.location}/${name}`,
  scheduled: true,
  read: () => readWhole(store, name, BACKUP_BYTES_MAX),
});

/**
 * The backup at an `s3://` URL, or the newest under that prefix. Throws `config` without credentials, and `usage` if
 * there is no backup or there are backups of several clusters.
 */
export async function storedBackup(ws: WorkspaceView, url: string, choice?: StoreChoice): Promise<FoundBackup> {
  if (url.endsWith('.age'))
    return storedFile(await filesAt(ws, path.posix.dirname(url), choice), path.posix.basename(url));
  const store = await filesAt(ws, url, choice);
  const names = (await store.list('', true)).flatMap(({ name }) => (NAME.test(name) ? name : []));
  const folders = [...new Set(names.map((name) => path.posix.dirname(`${store.location}/${name}`)))];
  if (folders.length > 1)
    throw new BeltError('usage', `${url} contains backups of ${folders.length} clusters`, {
      hint: `Specify one of ${folders.map((folder) => quoted(folder)).join(', ')}.`,
    });
  const name = names.toSorted().at(-1);
  if (name === undefined) throw noBackupError(url);
  return storedFile(store, name);
}

/** The newest backup in a local directory. Throws `usage` if there is none. */
export function newestIn(ws: WorkspaceView, folder: string): FoundBackup {
  const newest = newestOf(inFolder(ws, folder).filter(({ name }) => name !== ''));
  if (newest === undefined) throw noBackupError(folder);
  return newest;
}

function newestOf(found: readonly Candidate[]): FoundBackup | undefined {
  const [newest, ...older] = found.toSorted((a, b) => (a.name < b.name ? 1 : -1));
  return newest && { ...newest, older: older.filter(({ name }) => name !== '') };
}

const noBackupError = (location: string): BeltError =>
  new BeltError('usage', `No backup found in ${location}`, {
    reason: 'not_found',
    hint: 'Specify a backup file. If the backups are stored elsewhere, as by a colleague, run belt backup restore with --from.',
  });

/** How long a manager may take to answer, ms. */
const RESPONSE_TIMEOUT_MS = 20_000;

async function onNodes(ws: WorkspaceView, { nodes }: StoreLocation): Promise<Candidate[]> {
  const cluster = ws.cluster();
  const existing = nodes.filter((name) => cluster.state.machines[name] !== undefined);
  const lists: Candidate[] = [];
  let lastError: unknown = existing.length === 0 ? new BeltError('unreachable', 'its machines no longer exist') : null;
  await withSwarm(ws, cluster, async (swarm) => {
    for (const machine of existing) {
      const options = { timeoutMs: RESPONSE_TIMEOUT_MS };
      const response = await swarm.node(machine, 'node.backups', {}, options).catch((error: unknown) => {
        lastError = error;
        return { backups: [] };
      });
      for (const { name, bytes } of response.backups)
        lists.push({
          name,
          file: `${machine}:${name}.age`,
          scheduled: true,
          read: () => withSwarm(ws, ws.cluster(), (later) => readParts(later, machine, { name, bytes })),
        });
    }
  });
  // Use the backups that were found, even if other managers failed.
  if (lastError !== null && lists.length === 0) throw lastError;
  if (lastError !== null)
    ws.tell('old_backup', `Failed to list the backups on some managers: ${asBeltError(lastError).message}`);
  return lists;
}

/** Downloads a backup from a manager. Throws `failed` for a short part, which bounds the number of calls. */
export async function readParts(
  swarm: Pick<Swarm, 'node'>,
  machine: string,
  { name, bytes }: { readonly name: string; readonly bytes: number },
): Promise<Uint8Array> {
  if (bytes > BACKUP_BYTES_MAX)
    throw new BeltError('failed', `${name}.age on ${machine} is too large (${bytes} bytes)`);
  const parts: Buffer[] = [];
  for (let offset = 0; offset < bytes; offset += PART_BYTES) {
    const { part } = await swarm.node(machine, 'node.backups', { name, offset }, { timeoutMs: RESPONSE_TIMEOUT_MS });
    const read = Buffer.from(part, 'base64');
    const expected = Math.min(PART_BYTES, bytes - offset);
    if (read.length !== expected)
      throw new BeltError('failed', `${machine} sent ${read.length} bytes of ${name}.age instead of ${expected}`, {
        machine,
        hint: 'Specify another backup file.',
      });
    parts.push(read);
  }
  return Buffer.concat(parts);
}
