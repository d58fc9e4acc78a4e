/** A client for S3-compatible object stores. Each request is signed separately. */
import { createHash, createHmac, type Hash, hash, type Hmac } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { getStreamAsBuffer } from 'get-stream';

import { interruption, type Pace } from '../concurrency/clock.ts';
import { isBeltError, BeltError } from '../errors.ts';
import { type HttpReply, NoAnswer, openHttp, sendHttp, withHttpRetries } from '../http/send.ts';
import {
  bodyTail,
  connectionError,
  isListing,
  notListingError,
  parseListing,
  responseError,
  type StoredObject,
  xmlValue,
} from './object-store-replies.ts';

export interface StoreKey {
  readonly id: string;
  readonly secret: string;
  /** The session token of temporary credentials, such as those of an instance role. */
  readonly token?: string | undefined;
}

export interface BucketLocation {
  readonly bucket: string;
  /** A URL such as `https://minio.example:9000`, or null for the region's Amazon S3 endpoint. */
  readonly endpoint: string | null;
  readonly region: string;
  /** PEM certificates of private CAs. */
  readonly ca?: string | undefined;
}

/** How long to retry failed requests, in ms. If a store has never responded, its address is probably wrong. */
const STORE_RETRY_MS = { known: 600_000, unknown: 4_000 } as const;
/** Error codes that S3 sends with status 200 or 4xx, although a retry may succeed. */
const TRANSIENT =
  /<Code>(RequestTimeout|InternalError|SlowDown|ServiceUnavailable|OperationAborted|IncompleteBody|ConditionalRequestConflict)</;
/** The maximum response size in bytes. It fits a 300 MB backup with a margin. */
export const BACKUP_BYTES_MAX = 450 * 1024 * 1024;
/** The maximum number of list pages, with a thousand names each. */
const PAGES_MAX = 2_000;

export interface StoreOptions {
  /** How long to retry failed requests, in ms. */
  readonly retryMs?: number | undefined;
  /** Called before each retry. */
  readonly onRetry?: (detail: string) => void;
  /** Called when a delete has only hidden an object, because the bucket keeps versions. */
  readonly onVersionKept?: () => void;
  readonly pace?: Pace;
}

export interface StoreRequest {
  readonly method: string;
  readonly name: string;
  readonly query?: Record<string, string>;
  readonly body?: Uint8Array;
  /** The body's SHA-256 (hex), if it is already known. */
  readonly sha256?: string | undefined;
  readonly headers?: Record<string, string>;
  /** Return a successful reply as a stream. */
  readonly streams?: true;
}

type StoreReply = HttpReply & { readonly stream?: IncomingMessage };

export type { StoredObject };

type Source = string | ArrayBuffer | ArrayBufferView;
const bytesOf = (data: Source): Uint8Array =>
  typeof data === 'string'
    ? Buffer.from(data)
    : ArrayBuffer.isView(data)
      ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength)
      : new Uint8Array(data);

/** Adapts SHA-256 to the signer's interface. Computes an HMAC if given a secret. */
class Digest {
  readonly #secret: Source | undefined;
  #hash: Hash | Hmac;

  constructor(secret?: Source) {
    this.#secret = secret;
    this.#hash = this.#createHash();
  }

  #createHash(): Hash | Hmac {
    return this.#secret === undefined ? createHash('sha256') : createHmac('sha256', bytesOf(this.#secret));
  }

  reset(): void {
    this.#hash = this.#createHash();
  }

  update(data: Source): void {
    this.#hash.update(bytesOf(data));
  }

  digest(): Promise<Uint8Array> {
    return Promise.resolve(new Uint8Array(this.#hash.digest()));
  }
}

/** A bucket. Methods reject with `failed` (reason `not_found` for a missing object), and with `disk` if it is full. */
export class ObjectStore {
  #location: BucketLocation;
  #hasResponded = false;
  #cas: string | undefined;
  readonly #key: StoreKey | (() => Promise<StoreKey>);
  readonly #options: StoreOptions;
  readonly signal: AbortSignal;

  constructor(
    location: BucketLocation,
    key: StoreKey | (() => Promise<StoreKey>),
    signal: AbortSignal,
    options: StoreOptions = {},
  ) {
    this.#location = location;
    this.#key = key;
    this.signal = signal;
    this.#options = options;
  }

  /** The same bucket for cleaning up, which must also work after an interruption. */
  detached(timeoutMs: number): ObjectStore {
    return new ObjectStore(this.#location, this.#key, AbortSignal.timeout(timeoutMs), this.#options);
  }

  async put(name: string, body: Uint8Array, sha256?: string): Promise<void> {
    await this.send({ method: 'PUT', name, body, sha256 });
  }

  /** Writes the object unless it exists, and returns whether it has this content now. */
  async create(name: string, body: Uint8Array): Promise<boolean> {
    try {
      await this.send({ method: 'PUT', name, body, headers: { 'if-none-match': '*' } });
      return true;
    } catch (error) {
      if (!isBeltError(error) || error.reason !== 'exists') throw error;
    }
    // The first attempt may have succeeded without a reply, so that its retry found the object.
    return Buffer.compare(await this.get(name), body) === 0;
  }

  async get(name: string): Promise<Uint8Array> {
    return (await this.send({ method: 'GET', name })).body;
  }

  /** Succeeds for a missing object, for which Google Cloud Storage returns 404. */
  async remove(name: string): Promise<void> {
    try {
      const { headers } = await this.send({ method: 'DELETE', name });
      if (headers['x-amz-delete-marker'] === 'true') this.#options.onVersionKept?.();
    } catch (error) {
      if (!isBeltError(error) || error.reason !== 'not_found') throw error;
    }
  }

  /** The names that begin with `prefix`, sorted. */
  async list(prefix: string): Promise<string[]> {
    return (await this.objects(prefix, true)).map(({ name }) => name).sort();
  }

  /** The objects under `prefix`. Unless `isRecursive`, deeper objects appear as their folders. */
  async objects(prefix: string, isRecursive: boolean): Promise<StoredObject[]> {
    const found = new Map<string, StoredObject>();
    const scope = { prefix, ...(isRecursive ? {} : { delimiter: '/' }) };
    let position: Record<string, string> = { 'list-type': '2' };

    for (let page = 0; page < PAGES_MAX; page += 1) {
      const { objects, next } = parseListing(await this.#listPage({ ...position, ...scope }));
      for (const object of objects) found.set(object.name, object);
      if (next === null) return [...found.values()];
      if (JSON.stringify(next) === JSON.stringify(position)) break;
      position = next;
    }
    throw new BeltError('failed', `The list of s3://${this.#location.bucket}/${prefix} does not end`, {
      hint: 'The store truncates its listings and does not continue them. belt never uses an incomplete listing.',
    });
  }

  /** The first name under `prefix` that `isWanted`, or null. It only lists the others if the very first is not. */
  async first(prefix: string, isWanted: (name: string) => boolean): Promise<string | null> {
    const { objects, next } = parseListing(await this.#listPage({ 'list-type': '2', 'max-keys': '1', prefix }));
    const [name] = objects
      .map((one) => one.name)
      .filter(isWanted)
      .sort();
    if (name !== undefined || next === null) return name ?? null;
    return (await this.list(prefix)).find(isWanted) ?? null;
  }

  /** Throws unless the reply is a listing, because anything else would look like an empty bucket. */
  async #listPage(query: Record<string, string>): Promise<string> {
    const reply = await this.send({ method: 'GET', name: '', query }).catch((error: unknown) => {
      if (!isBeltError(error) || error.reason !== 'not_found') throw error;
    });
    const text = reply?.body.toString() ?? '';
    if (!isListing(text)) throw notListingError(this.#base, this.#location.bucket);
    return text;
  }

  /** Sends a signed request and retries transient failures. */
  async send(request: StoreRequest): Promise<StoreReply> {
    const shown = `s3://${this.#location.bucket}/${request.name}`;
    try {
      let reply = await this.#sendWithRetries(request);
      const region = reply.status < 300 ? null : bucketRegion(reply);
      if (region !== null) {
        // The signature is for one host and region, so a redirect is followed by signing again.
        this.#location = { ...this.#location, region };
        if (reply.status !== 404 && !isTransient(request, reply)) reply = await this.#sendWithRetries(request);
      }
      if (hasFailed(request, reply)) throw responseError(shown, request.method, reply);
      return reply;
    } catch (error) {
      if (this.signal.aborted) throw interruption(this.signal);
      if (!(error instanceof NoAnswer)) throw error;
      throw connectionError(shown, this.#base, error);
    }
  }

  #trustedCas(): string {
    this.#cas ??= [this.#location.ca, ...process.getBuiltinModule('node:tls').getCACertificates('system')].join('\n');
    return this.#cas;
  }

  get #base(): URL {
    return new URL(this.#location.endpoint ?? `https://s3.${this.#location.region}.amazonaws.com`);
  }

  async #sendWithRetries(request: StoreRequest): Promise<StoreReply> {
    const { retryMs = STORE_RETRY_MS.known, onRetry, pace } = this.#options;
    let detail: string | null = null;
    const attempt = async (): Promise<StoreReply> => {
      if (detail !== null) onRetry?.(detail);
      detail = 'no response';
      const reply = await this.#attempt(request);
      this.#hasResponded = true;
      detail = `status ${reply.status}`;
      return reply;
    };
    const options = { signal: this.signal, pace, isTransient: (reply: StoreReply) => isTransient(request, reply) };
    if (!this.#hasResponded) {
      const reply = await withHttpRetries(attempt, { ...options, forMs: Math.min(retryMs, STORE_RETRY_MS.unknown) });
      if (retryMs <= STORE_RETRY_MS.unknown || !isTransient(request, reply)) return reply;
    }
    return withHttpRetries(attempt, { ...options, forMs: retryMs });
  }

  async #attempt({ method, name, query = {}, body, sha256, headers, streams }: StoreRequest): Promise<StoreReply> {
    const base = this.#base;
    const path = `${base.pathname.replace(/\/$/, '')}/${this.#location.bucket}/${name}`;
    const search = new URLSearchParams(query).toString().replaceAll('+', '%20');
    const call = {
      method,
      url: `${base.origin}${path}${search === '' ? '' : `?${search}`}`,
      headers: { ...(await this.#signed({ method, base, path, query, body, sha256 })), ...headers },
      body,
      signal: this.signal,
      ca: base.protocol === 'https:' ? this.#trustedCas() : undefined,
    };
    if (streams !== true) return sendHttp({ ...call, maxBytes: BACKUP_BYTES_MAX });
    const stream = await openHttp(call);
    const reply = { status: stream.statusCode ?? 0, headers: stream.headers, body: Buffer.alloc(0) };
    if (reply.status < 300) return { ...reply, stream };
    return { ...reply, body: await getStreamAsBuffer(stream, { maxBuffer: 65_536 }).catch(() => reply.body) };
  }

  async #signed({ method, base, path, query, body, sha256 }: Unsigned): Promise<Record<string, string>> {
    const { SignatureV4 } = await import('@smithy/signature-v4');
    const { id, secret, token } = typeof this.#key === 'function' ? await this.#key() : this.#key;
    const credentials = {
      accessKeyId: id,
      secretAccessKey: secret,
      ...(token === undefined ? {} : { sessionToken: token }),
    };
    const signer = new SignatureV4({
      service: 's3',
      region: this.#location.region,
      credentials,
      sha256: Digest,
      uriEscapePath: false,
    });
    const request = {
      method,
      protocol: base.protocol,
      hostname: base.hostname,
      path,
      query,
      headers: {
        host: base.host,
        'x-amz-content-sha256': sha256 ?? hash('sha256', body ?? ''),
        // Buckets with Object Lock require a checksum, and this is the one that every store accepts.
        ...(body === undefined ? {} : { 'content-md5': hash('md5', body, 'base64') }),
      },
    };
    const { headers } = await signer.sign(request);
    const { host: _host, ...rest } = headers;
    return rest;
  }
}

interface Unsigned {
  readonly method: string;
  readonly base: URL;
  readonly path: string;
  readonly query: Record<string, string>;
  readonly body: Uint8Array | undefined;
  readonly sha256: string | undefined;
}

/** S3 reports a late failure of a multipart upload with status 200. */
const hasFailed = ({ method }: StoreRequest, reply: HttpReply): boolean =>
  reply.status >= 300 || (method === 'POST' && bodyTail(reply).includes('<Error>'));

const isTransient = (request: StoreRequest, reply: HttpReply): boolean =>
  hasFailed(request, reply) &&
  ([408, 429, 500, 502, 503, 504].includes(reply.status) || TRANSIENT.test(bodyTail(reply)));

/** The region that a store names for a bucket when it rejects a request; null if it names none. */
function bucketRegion(reply: HttpReply): string | null {
  const named = String(reply.headers['x-amz-bucket-region'] ?? xmlValue(bodyTail(reply), 'Region'));
  // It becomes a part of the host name.
  return /^[a-z0-9-]{1,40}$/.test(named) ? named : null;
}

/** Parses `s3://BUCKET/PREFIX`. Throws `usage`. */
export function parseStoreUrl(text: string): { readonly bucket: string; readonly prefix: string } {
  const [, bucket, prefix = ''] = /^s3:\/\/([a-z0-9][a-z0-9.-]{1,61}[a-z0-9])(?:\/([\w./-]*))?$/.exec(text) ?? [];
  if (bucket === undefined)
    throw new BeltError('usage', `Invalid S3 URL '${text.slice(0, 100)}'`, {
      hint: 'Use a URL such as s3://backups/swarm2k.',
    });
  return { bucket, prefix: prefix.replace(/^\/+|\/+$/g, '') };
}
