/** Streams volume backups to and from directories and S3. A location is an absolute path or an `s3://` URL. */
import { createReadStream, createWriteStream, existsSync, readFileSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import * as v from 'valibot';

import { BeltError, isBeltError } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { parseStoreUrl } from '../../files/object-store.ts';
import { getStream, putStream } from '../../files/object-streams.ts';
import {
  ARCHIVE_SUFFIX,
  type BackupName,
  baseName,
  MANIFEST_SUFFIX,
  parseName,
} from '../../planning/volumes/backups.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { storeAt } from '../recovery/backup-locations.ts';
import { refuseNewerJson } from '../../files/format-version.ts';

export interface StoredBackup extends BackupName {
  /** The location of the archive. */
  readonly file: string;
}

const isUrl = (location: string): boolean => location.startsWith('s3://');
const MANIFEST_BYTES_MAX = 1024 * 1024;

export const manifestOf = (archive: string): string => archive.slice(0, -ARCHIVE_SUFFIX.length) + MANIFEST_SUFFIX;

/** Resolves a destination as the operator typed it. Throws `usage`. */
export function resolveLocation(ws: WorkspaceView, typed: string): string {
  if (typed.startsWith('node:'))
    throw new BeltError('usage', 'Volume backups cannot be stored on managers', {
      hint: 'Use a directory or s3://BUCKET/PREFIX.',
    });
  if (!isUrl(typed)) return path.resolve(ws.ports.cwd, typed);
  const { bucket, prefix } = parseStoreUrl(typed);
  return `s3://${bucket}${prefix === '' ? '' : `/${prefix}`}`;
}

/** Where the backups of a volume are. `to` is null for the cluster's own `backups` directory. */
export function folderOf(ws: WorkspaceView, to: string | null, volume: string): string {
  const { files, tag } = ws.cluster();
  return `${to ?? path.join(files.folder, 'backups')}/${tag.clusterId}/volumes/${volume}`;
}

export async function writeStream(
  ws: WorkspaceView,
  location: string,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  expectedBytes = 0,
): Promise<void> {
  if (isUrl(location)) {
    const { store, prefix } = await storeAt(ws, location);
    return putStream(store, prefix, chunks, expectedBytes);
  }
  const partial = `${location}.part`;
  try {
    await mkdir(path.dirname(location), { recursive: true, mode: 0o700 });
    await pipeline(chunks, createWriteStream(partial, { mode: 0o600, flush: true }));
    await rename(partial, location);
  } catch (error) {
    await rm(partial, { force: true }).catch(() => undefined);
    throw fileError('write', location, error);
  }
}

export async function* readStream(ws: WorkspaceView, location: string): AsyncGenerator<Uint8Array> {
  if (isUrl(location)) {
    const { store, prefix } = await storeAt(ws, location);
    return yield* getStream(store, prefix);
  }
  try {
    yield* createReadStream(location, { signal: ws.signal });
  } catch (error) {
    ws.signal.throwIfAborted();
    throw fileError('read', location, error);
  }
}

export async function readText(ws: WorkspaceView, location: string): Promise<string> {
  let text = Buffer.alloc(0);
  for await (const chunk of readStream(ws, location)) {
    text = Buffer.concat([text, chunk]);
    if (text.length > MANIFEST_BYTES_MAX)
      throw new BeltError('state_damaged', `${location} is too large for a manifest`);
  }
  return text.toString();
}

export async function removeFile(ws: WorkspaceView, location: string): Promise<void> {
  if (!isUrl(location)) return rm(location, { force: true });
  const { store, prefix } = await storeAt(ws, location);
  await store.remove(prefix);
}

/** The names of the files in a folder, which need not exist. */
export async function listFiles(ws: WorkspaceView, folder: string): Promise<string[]> {
  if (!isUrl(folder)) return existsSync(folder) ? readdir(folder) : [];
  const { store, prefix } = await storeAt(ws, folder);
  return (await store.list(`${prefix}/`)).map((key) => key.slice(prefix.length + 1));
}

/** The complete backups of a volume in one destination. Throws `failed` if that cannot be read. */
export async function listBackups(ws: WorkspaceView, to: string | null, volume: string): Promise<StoredBackup[]> {
  if (to !== null && !isUrl(to) && !existsSync(to)) throw new BeltError('failed', `Directory ${to} not found`);
  const folder = folderOf(ws, to, volume);
  return (await listFiles(ws, folder)).flatMap((file) => {
    const name = parseName(file);
    return name?.suffix === MANIFEST_SUFFIX ? [{ ...name, file: `${folder}/${baseName(name)}${ARCHIVE_SUFFIX}` }] : [];
  });
}

function fileError(verb: string, location: string, cause: unknown): unknown {
  if (isBeltError(cause)) return cause;
  const { code, message } = cause as NodeJS.ErrnoException;
  return new BeltError(code === 'ENOSPC' ? 'disk' : 'failed', `Failed to ${verb} ${location}: ${message}`, { cause });
}

const Destinations = v.object({ version: v.literal(1), destinations: v.array(v.string()) });
const destinationsFile = (ws: WorkspaceView): string => path.join(ws.cluster().files.folder, 'volume-backups.json');

/** The destinations that this folder has used. They are kept here because a lost cluster cannot name them. */
export function knownDestinations(ws: WorkspaceView): string[] {
  const file = destinationsFile(ws);
  const text = existsSync(file) ? readFileSync(file, 'utf8') : null;
  refuseNewerJson(text, 1, file);
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), Destinations), text);
  return parsed.success ? parsed.output.destinations : [];
}

export function rememberDestination(ws: WorkspaceView, to: string | null): void {
  const known = knownDestinations(ws);
  if (to === null || known.includes(to)) return;
  replaceFileSync(
    destinationsFile(ws),
    `${JSON.stringify({ version: 1, destinations: [to, ...known].slice(0, 20) })}\n`,
  );
}
