/** Files in a directory or under an S3 prefix, behind one interface. Names are relative and use slashes. */
import { createReadStream, createWriteStream, existsSync } from 'node:fs';
import { link, mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { getStreamAsBuffer, MaxBufferError } from 'get-stream';

import { interruption } from '../concurrency/clock.ts';
import { BeltError, isBeltError } from '../errors.ts';
import { temporaryName } from './atomic-file.ts';
import type { ObjectStore, StoredObject } from './object-store.ts';
import { abortUploads, type ByteRange, type Chunks, getStream, putStream } from './object-streams.ts';

/** Methods reject with `failed` (reason `not_found` for a missing file), and with `disk` if the store is full. */
export interface FileStore {
  /** The path or URL, for messages. */
  readonly location: string;
  within(folder: string): FileStore;
  /** The files in a folder, which need not exist. Unless `isRecursive`, subfolders are listed with a final slash. */
  list(folder: string, isRecursive?: boolean): Promise<StoredObject[]>;
  /** The lowest name in a folder that matches, or null. Its cost in a bucket does not depend on the other files. */
  first(folder: string, pattern: RegExp): Promise<string | null>;
  read(name: string, range?: ByteRange): AsyncIterable<Uint8Array>;
  put(name: string, body: Uint8Array, sha256?: string): Promise<void>;
  /** Writes the file unless it exists, and returns whether it did. */
  create(name: string, body: Uint8Array): Promise<boolean>;
  /** The file appears only once it is complete. */
  write(name: string, chunks: Chunks, expectedBytes?: number): Promise<void>;
  remove(name: string): Promise<void>;
  /** Removes unfinished uploads that began before `before` (ms since 1970). */
  abortUploads(before: number): Promise<void>;
}

export const isNotFound = (error: unknown): boolean => isBeltError(error) && error.reason === 'not_found';

/** Throws `state_damaged` for a file that is larger than `bytesMax`. */
export async function readWhole(store: FileStore, name: string, bytesMax: number): Promise<Buffer> {
  try {
    return await getStreamAsBuffer(store.read(name), { maxBuffer: bytesMax });
  } catch (error) {
    throw error instanceof MaxBufferError
      ? new BeltError('state_damaged', `${store.location}/${name} is too large`)
      : error;
  }
}

const asPrefix = (folder: string): string => (folder === '' ? '' : `${folder}/`);

export function bucketFiles(store: ObjectStore, prefix: string, location: string): FileStore {
  const base = asPrefix(prefix);
  return {
    location,
    within: (folder) => bucketFiles(store, base + folder, `${location}/${folder}`),
    list: async (folder, isRecursive = false) => {
      const start = base + asPrefix(folder);
      return (await store.objects(start, isRecursive)).map((one) => ({ ...one, name: one.name.slice(start.length) }));
    },
    first: async (folder, pattern) => {
      const start = base + asPrefix(folder);
      const name = await store.first(start, (one) => pattern.test(one.slice(start.length)));
      return name?.slice(start.length) ?? null;
    },
    read: (name, range) => getStream(store, base + name, range),
    put: (name, body, sha256) => store.put(base + name, body, sha256),
    create: (name, body) => store.create(base + name, body),
    write: (name, chunks, expectedBytes = 0) => putStream(store, base + name, chunks, expectedBytes),
    remove: (name) => store.remove(base + name),
    abortUploads: (before) => abortUploads(store, base, before),
  };
}

export function directoryFiles(location: string, signal: AbortSignal): FileStore {
  const failure = (verb: string, name: string, cause: unknown): unknown => {
    if (isBeltError(cause)) return cause;
    if (signal.aborted) return interruption(signal);
    const { code, message } = cause as NodeJS.ErrnoException;
    const details = { cause, ...(code === 'ENOENT' ? { reason: 'not_found' } : {}) };
    const isFull = code === 'ENOSPC' || code === 'EDQUOT';
    return new BeltError(
      isFull ? 'disk' : 'failed',
      `Failed to ${verb} ${path.join(location, name)}: ${message}`,
      details,
    );
  };
  const write = async (name: string, chunks: Chunks): Promise<void> => {
    const file = path.join(location, name);
    try {
      await mkdir(path.dirname(file), { recursive: true, mode: 0o700 });
      await pipeline(chunks, createWriteStream(`${file}.part`, { mode: 0o600, flush: true }), { signal });
      await rename(`${file}.part`, file);
      const folder = await open(path.dirname(file));
      // Some network file systems cannot flush a directory.
      await folder.sync().catch(() => undefined);
      await folder.close();
    } catch (error) {
      await rm(`${file}.part`, { force: true }).catch(() => undefined);
      throw failure('write', name, error);
    }
  };
  const create = async (name: string, body: Uint8Array): Promise<boolean> => {
    const temporary = temporaryName(name);
    await write(temporary, [body]);
    try {
      await link(path.join(location, temporary), path.join(location, name));
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
      throw failure('write', name, error);
    } finally {
      await remove(temporary);
    }
  };
  const list = (folder: string, isRecursive = false): Promise<StoredObject[]> =>
    listDirectory(path.join(location, folder), isRecursive).catch((error: unknown) =>
      Promise.reject(failure('list', folder, error)),
    );
  const remove = (name: string): Promise<void> =>
    rm(path.join(location, name), { force: true }).catch((error: unknown) =>
      Promise.reject(failure('delete', name, error)),
    );
  return {
    location,
    within: (folder) => directoryFiles(path.join(location, folder), signal),
    list,
    first: async (folder, pattern) => {
      const names = await readdir(path.join(location, folder)).catch((error: NodeJS.ErrnoException) =>
        error.code === 'ENOENT' ? [] : Promise.reject(failure('list', folder, error)),
      );
      return names.filter((name) => pattern.test(name)).sort()[0] ?? null;
    },
    async *read(name, range) {
      try {
        yield* createReadStream(path.join(location, name), { ...range, signal, highWaterMark: 1 << 18 });
      } catch (error) {
        throw failure('read', name, error);
      }
    },
    put: (name, body) => write(name, [body]),
    create,
    write,
    remove,
    abortUploads: async (before) => {
      for (const { name, storedAt } of await list('', true))
        if (name.endsWith('.part') && storedAt < before) await remove(name);
    },
  };
}

async function listDirectory(folder: string, recursive: boolean): Promise<StoredObject[]> {
  const found: StoredObject[] = [];
  for (const name of existsSync(folder) ? await readdir(folder, { recursive }) : []) {
    const facts = await stat(path.join(folder, name)).catch((error: NodeJS.ErrnoException) =>
      error.code === 'ENOENT' ? null : Promise.reject(error),
    );
    if (facts === null || (recursive && facts.isDirectory())) continue;
    found.push({ name: facts.isDirectory() ? `${name}/` : name, bytes: facts.size, storedAt: facts.mtimeMs });
  }
  return found;
}
