/** Uploads to one image store. Images that are uploaded at the same time share its limits, and their common layers. */
import type { Readable } from 'node:stream';
import pLimit from 'p-limit';

import type { ImageStore } from './store-client.ts';

export interface UploadedBlob {
  readonly digest: string;
  readonly size: number;
  readonly mediaType?: string;
  /** Precedes `open`, and can take longer than a request may be idle. */
  readonly load?: () => Promise<void>;
  open(): Readable;
}

/** Most manifests and configurations are this small, and cost the manager and the link next to nothing. */
const TINY_BYTES = 16 * 1024;
const AT_ONCE = { checks: 48, tiny: 24, large: 4 } as const;

export class BlobUploads {
  readonly #store: Pick<ImageStore, 'has' | 'upload'>;
  readonly #signal: AbortSignal;
  readonly #checks = pLimit(AT_ONCE.checks);
  readonly #tiny = pLimit(AT_ONCE.tiny);
  readonly #large = pLimit(AT_ONCE.large);
  readonly #stored = new Map<string, Promise<boolean>>();
  readonly #begun = new Map<string, Promise<number>>();

  constructor(store: Pick<ImageStore, 'has' | 'upload'>, signal: AbortSignal) {
    this.#store = store;
    this.#signal = signal;
  }

  /** Whether the store had the blob when it was first asked. */
  has(digest: string): Promise<boolean> {
    const answer = this.#stored.get(digest) ?? this.#checks(() => this.#store.has(digest));
    this.#stored.set(digest, answer);
    return answer;
  }

  /** Resolves once the store has the blob, with the number of bytes that this call has sent. */
  async ensure(blob: UploadedBlob): Promise<number> {
    const earlier = this.#begun.get(blob.digest);
    if (earlier !== undefined) return earlier.then(() => 0);

    const upload = this.#uploadIfMissing(blob);
    this.#begun.set(blob.digest, upload);
    return upload;
  }

  async #uploadIfMissing({ digest, size, mediaType = '', load, open }: UploadedBlob): Promise<number> {
    if (await this.has(digest)) return 0;
    await load?.();

    const slots = size <= TINY_BYTES ? this.#tiny : this.#large;
    return slots(() => {
      this.#signal.throwIfAborted();
      return this.#store.upload(digest, size, open(), { isCompressed: /\+(gzip|zstd)$/.test(mediaType) });
    });
  }
}
