/** A manager's blobs: one file for each digest, written whole and verified, or not at all. */
import { createHash, randomUUID } from 'node:crypto';
import {
  createReadStream,
  createWriteStream,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  statSync,
  utimesSync,
} from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';

import { BeltError } from '../../errors.ts';
import { blobsOf, IMAGE_LIMITS, type Manifest } from '../protocol/images.ts';

/** Free space for the Raft logs of belt and Docker. Only manifests may use it, because pruning requires them. */
const RESERVED_BYTES = 1024 ** 3;

export class BlobStore {
  readonly #folder: string;
  readonly #reservedBytes: number;
  /** Bytes of the writes in progress, which the free space does not reflect yet. */
  #pendingBytes = 0;
  /** The blobs that were downloaded since their last verification. */
  readonly served = new Set<string>();

  constructor(folder: string, reservedBytes = RESERVED_BYTES) {
    this.#reservedBytes = reservedBytes;
    this.#folder = folder;
  }

  /** `digest` must be valid. */
  fileOf(digest: string): string {
    return join(this.#folder, digest.slice('sha256:'.length));
  }

  sizeOf(digest: string): number | null {
    return statSync(this.fileOf(digest), { throwIfNoEntry: false })?.size ?? null;
  }

  /** Protects a blob from garbage collection for a while, because an upload relies on it. */
  touch(digest: string, now: number): void {
    if (this.sizeOf(digest) !== null) utimesSync(this.fileOf(digest), now / 1000, now / 1000);
  }

  /** The blobs of a stored manifest, or null if the manifest is missing or invalid. */
  blobsOf(digest: string): Manifest['layers'] | null {
    if ((this.sizeOf(digest) ?? Infinity) > IMAGE_LIMITS.manifestBytes) return null;
    try {
      return blobsOf(readFileSync(this.fileOf(digest), 'utf8'));
    } catch {
      return null;
    }
  }

  /** Stores `bytes` bytes. Rejects with `disk` if they do not fit, and `bad_request` if they do not match `digest`. */
  async write(digest: string, bytes: number, source: AsyncIterable<Uint8Array>, isManifest = false): Promise<void> {
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    const { bavail, bsize } = statfsSync(this.#folder);
    const available = bavail * bsize - this.#pendingBytes - (isManifest ? 0 : this.#reservedBytes);
    if (bytes > Math.min(available, isManifest ? IMAGE_LIMITS.manifestBytes : IMAGE_LIMITS.blobBytes))
      throw new BeltError(
        'disk',
        `Not enough disk space for a layer of ${Math.ceil(bytes / 1e6)} MB: ${Math.floor((bavail * bsize) / 1e6)} MB are free, and 1 GB must stay free`,
      );
    const partial = join(this.#folder, `partial-${randomUUID()}`);
    this.#pendingBytes += bytes;
    try {
      // A stream that opens the file itself can create it after a source that fails at once has been cleaned up.
      const fd = openSync(partial, 'wx', 0o600);
      await pipeline(verified(source, digest, bytes), createWriteStream(partial, { fd, flush: true }));
      await rename(partial, this.fileOf(digest));
    } finally {
      this.#pendingBytes -= bytes;
      await rm(partial, { force: true });
    }
  }

  /** Deletes a blob that is unreadable or does not match its digest, so that it is copied again. Returns whether it did. */
  async removeIfDamaged(digest: string): Promise<boolean> {
    const hash = createHash('sha256');
    try {
      for await (const chunk of createReadStream(this.fileOf(digest))) hash.update(chunk as Buffer);
      if (`sha256:${hash.digest('hex')}` === digest) return false;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EIO') return false;
    }
    await rm(this.fileOf(digest), { force: true });
    return true;
  }

  /** Deletes the files that are not in `kept` and were last used before `before`. */
  collect(kept: ReadonlySet<string>, before: number): void {
    for (const { name, mtimeMs } of this.#files())
      if (!kept.has(`sha256:${name}`) && mtimeMs <= before) rmSync(join(this.#folder, name), { force: true });
  }

  get bytes(): number {
    return this.#files().reduce((sum, { size }) => sum + size, 0);
  }

  #files(): { name: string; size: number; mtimeMs: number }[] {
    const names = statSync(this.#folder, { throwIfNoEntry: false }) === undefined ? [] : readdirSync(this.#folder);
    return names.flatMap((name) => {
      const stat = statSync(join(this.#folder, name), { throwIfNoEntry: false });
      return stat === undefined ? [] : { name, size: stat.size, mtimeMs: stat.mtimeMs };
    });
  }
}

async function* verified(source: AsyncIterable<Uint8Array>, digest: string, bytes: number): AsyncIterable<Uint8Array> {
  const hash = createHash('sha256');
  let received = 0;
  for await (const chunk of source) {
    received += chunk.length;
    if (received > bytes) break;
    hash.update(chunk);
    yield chunk;
  }
  if (received !== bytes || `sha256:${hash.digest('hex')}` !== digest)
    throw new BeltError('bad_request', `The content does not match the digest ${digest}`);
}
