/**
 * The cluster's image store. Managers keep blobs by digest and serve them over HTTP on the agent port (ALPN
 * `belt-images/1`). Every agent offers them to its own engine as a read-only registry on loopback.
 */
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import type { Duplex, Readable } from 'node:stream';
import * as v from 'valibot';
import { hash } from 'node:crypto';

export const IMAGE_PROTOCOL = 'belt-images/1';
/** The name of the cluster record that lists the stored images. */
export const IMAGE_RECORD = 'images';

/** The paged record that has the list once `IMAGE_RECORD` is {@link PagedCatalog}. */
export const IMAGE_PAGES = 'image-catalog';

export const IMAGE_LIMITS = {
  images: 10_000,
  /** The most that one record lists. Up to this number, the catalog stays readable by earlier releases. */
  unpaged: 160,
  layers: 256,
  manifestBytes: 1024 * 1024,
  blobBytes: 20 * 1024 ** 3,
  /** A transfer fails after this long without a byte. */
  idleMs: 60_000,
} as const;

export const Digest = v.pipe(v.string(), v.regex(/^sha256:[0-9a-f]{64}$/));
const Bytes = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

export const MANIFEST_TYPE = 'application/vnd.oci.image.manifest.v1+json';
const Descriptor = v.object({ mediaType: v.string(), digest: Digest, size: Bytes });
export const Manifest = v.object({
  config: Descriptor,
  layers: v.pipe(v.array(Descriptor), v.maxLength(IMAGE_LIMITS.layers)),
});
export type Manifest = v.InferOutput<typeof Manifest>;

export const INDEX_TYPE = 'application/vnd.oci.image.index.v1+json';
/** Lists the configurations and layers of an index's images, so that one blob names everything that a copy needs. */
export const BLOBS_ANNOTATION = 'belt.blobs';
const Index = v.object({
  manifests: Manifest.entries.layers,
  annotations: v.object({ [BLOBS_ANNOTATION]: v.pipe(v.string(), v.parseJson(), v.array(Descriptor)) }),
});

/** The other blobs of an image. Throws if `text` is neither a manifest nor one of belt's indexes. */
export function blobsOf(text: string): Manifest['layers'] {
  const top = v.parse(v.union([Manifest, Index]), JSON.parse(text));
  return 'config' in top ? [top.config, ...top.layers] : [...top.manifests, ...top.annotations[BLOBS_ANNOTATION]];
}

export const StoredImage = v.object({
  /** The name that it had on the operator's computer, such as `shop-web:latest`. */
  name: v.pipe(v.string(), v.maxLength(100)),
  /** Its ID on the operator's computer, which tells whether it needs to be uploaded again. */
  id: Digest,
  /** The digest of its manifest. */
  digest: Digest,
  bytes: Bytes,
  /** Milliseconds since 1970. */
  pushedAt: Bytes,
});
export type StoredImage = v.InferOutput<typeof StoredImage>;

export const ImageCatalog = v.object({
  version: v.literal(1),
  images: v.pipe(v.array(StoredImage), v.maxLength(IMAGE_LIMITS.images)),
});
export type ImageCatalog = v.InferOutput<typeof ImageCatalog>;

/** Earlier releases reject this version, so they neither rewrite the catalog nor delete a blob. */
export const PagedCatalog = v.object({ version: v.literal(2) });

/** A manager's answer to `GET /status` and `POST /sync`. */
export const StoreStatus = v.object({
  /** The manifests of the catalog whose blobs are all on this manager. */
  complete: v.pipe(v.array(Digest), v.maxLength(IMAGE_LIMITS.images)),
  bytes: Bytes,
  /** Always set. The CLI of 0.8.0 requires it before it writes a paged catalog. */
  paged: v.optional(v.boolean()),
});
export type StoreStatus = v.InferOutput<typeof StoreStatus>;

export interface ImageRequest {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  readonly path: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: Readable;
  readonly signal?: AbortSignal;
  readonly idleMs?: number;
}

/** Sends one request on an authenticated connection, which closes with the response. */
export function requestOn(socket: Duplex, options: ImageRequest): Promise<IncomingMessage> {
  // Loaded on first use. An import() would also load everything that the module exports, which costs 13 MB.
  const { request } = process.getBuiltinModule('node:http');
  const { body, idleMs = IMAGE_LIMITS.idleMs, ...rest } = options;
  return new Promise((resolve, reject) => {
    const sent = request({ ...rest, createConnection: () => socket }, resolve);
    sent.setTimeout(idleMs, () => sent.destroy(new Error(`no data for ${idleMs / 1000}s`)));
    sent.on('error', reject);
    if (body === undefined) sent.end();
    else body.once('error', (error) => sent.destroy(error)).pipe(sent);
  });
}

/** The record that lists the catalogs of deploy tokens. Each is an {@link ImageCatalog} in a record of its own. */
export const TOKEN_IMAGES = 'token-images';
export const TokenCatalogs = v.object({ version: v.literal(1), records: v.array(v.string()) });

/** Tokens for the same stacks share a catalog, so that a new token finds the images of the one that it replaces. */
export function tokenCatalogName(stacks: readonly string[]): string {
  return `${TOKEN_IMAGES}-${hash('sha256', stacks.toSorted().join()).slice(0, 24)}`;
}
