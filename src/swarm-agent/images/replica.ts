/**
 * Keeps a manager's blobs in line with the catalog: copies what is missing, and deletes what nothing refers to.
 *
 * - Upload. The CLI uploads missing blobs to the leader, adds the image to the catalog, and waits for a second copy.
 * - Indexes. An image for several platforms is one OCI index. Its annotation `belt.blobs` lists all inner blobs.
 * - Replication. Each manager copies missing blobs from the others when the catalog changes, and every 30 seconds.
 * - Garbage collection. An unlisted blob is deleted after an hour, because an upload writes its blobs before the
 *   catalog. A manager deletes nothing while it lacks a listed manifest.
 * - Pulls. Every agent serves the read-only part of the registry API on `127.0.0.1:2374`, by digest only. It streams
 *   blobs from a random manager, four at a time, and tries the others on failure. Workers store no blobs, and load this
 *   code at their first pull.
 */
import { setImmediate } from 'node:timers/promises';

import { asBeltError } from '../../errors.ts';
import type { ImageCatalog, StoreStatus } from '../protocol/images.ts';
import type { BlobStore } from './blob-store.ts';
import type { FetchBlob } from './fetch-blob.ts';

/** How long an unlisted blob is kept. An upload writes its blobs before it updates the catalog. */
const GRACE_MS = 3_600_000;
/** How often each blob's content is verified, and the amount after which a round stops verifying. */
const SCRUB = { everyMs: 86_400_000, bytes: 256 * 1024 ** 2 } as const;

export interface ReplicaOptions {
  readonly store: BlobStore;
  readonly fetchBlob: FetchBlob;
  /** Null while the catalog does not exist, cannot be read or may be outdated. */
  readonly catalog: () => ImageCatalog | null;
  readonly now: () => number;
  readonly log: (line: string) => void;
}

export class Replica {
  readonly #options: ReplicaOptions;
  #running: Promise<void> = Promise.resolve();
  #lastError = '';
  readonly #verifiedAt = new Map<string, number>();

  constructor(options: ReplicaOptions) {
    this.#options = options;
  }

  async status(): Promise<StoreStatus> {
    const { store, catalog } = this.#options;
    const complete: string[] = [];
    for (const { digest } of catalog()?.images ?? []) {
      if (store.blobsOf(digest)?.every((blob) => store.sizeOf(blob.digest) === blob.size)) complete.push(digest);
      // Thousands of images must not delay Raft's heartbeats.
      await setImmediate();
    }
    return { complete, bytes: store.bytes, paged: true };
  }

  /** Runs one round after the current one. Never rejects. With `prune`, unlisted blobs are deleted at once. */
  sync(prune = false): Promise<void> {
    this.#running = this.#running.then(() => this.#round(prune)).catch((error: unknown) => this.#report(error));
    return this.#running;
  }

  async #round(prune: boolean): Promise<void> {
    const { store, catalog, now } = this.#options;
    const copied = new Map<string, ReturnType<BlobStore['blobsOf']>>();
    const budget = { bytes: SCRUB.bytes };
    for (const { digest } of catalog()?.images ?? []) {
      await this.#scrub([digest, ...(store.blobsOf(digest) ?? []).map((blob) => blob.digest)], budget);
      await this.#copyImage(digest).catch((error: unknown) => this.#report(error));
      copied.set(digest, store.blobsOf(digest));
      await setImmediate();
    }
    // The catalog may have changed during the copy.
    const images = catalog()?.images.map(({ digest }) => ({
      digest,
      blobs: copied.get(digest) ?? store.blobsOf(digest),
    }));
    // Without its manifest, any blob may be the last copy of an image's layer.
    if (images === undefined || images.some(({ blobs }) => blobs === null)) return;
    const kept = new Set(images.flatMap(({ digest, blobs }) => [digest, ...(blobs ?? []).map((blob) => blob.digest)]));
    store.collect(kept, prune ? now() : now() - GRACE_MS);
    for (const known of [this.#verifiedAt, store.served])
      for (const digest of known.keys()) if (!kept.has(digest)) known.delete(digest);
  }

  /** Verifies the blobs that are due. A download makes a blob due at once, so that a failed pull repairs it. */
  async #scrub(digests: readonly string[], budget: { bytes: number }): Promise<void> {
    const { store, now, log } = this.#options;
    for (const digest of digests) {
      const isDue = budget.bytes > 0 && now() - (this.#verifiedAt.get(digest) ?? 0) >= SCRUB.everyMs;
      if (!store.served.delete(digest) && !isDue) continue;
      budget.bytes -= store.sizeOf(digest) ?? 0;
      if (await store.removeIfDamaged(digest)) log(`images: removed the damaged blob ${digest}`);
      this.#verifiedAt.set(digest, now());
    }
  }

  async #copyImage(digest: string): Promise<void> {
    await this.#copyBlob(digest, null);
    for (const blob of this.#options.store.blobsOf(digest) ?? []) await this.#copyBlob(blob.digest, blob.size);
  }

  async #copyBlob(digest: string, size: number | null): Promise<void> {
    const { store, fetchBlob } = this.#options;
    const stored = store.sizeOf(digest);
    if (stored !== null && stored === (size ?? stored)) return;
    const found = await fetchBlob(digest, { method: 'GET' }, (response) =>
      store.write(digest, size ?? Number(response.headers['content-length'] ?? 0), response, size === null),
    );
    if (!found) throw new Error(`no reachable manager has ${digest}`);
  }

  #report(error: unknown): void {
    const { message } = asBeltError(error);
    if (message !== this.#lastError) this.#options.log(`images: ${message}`);
    this.#lastError = message;
  }
}
