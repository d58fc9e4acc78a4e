/** Files in a store that speaks S3: each request is signed on its own. */
import { createHash, createHmac, type Hash, type Hmac } from 'node:crypto';

import { within } from '../concurrency/clock.ts';
import { BeltError } from '../errors.ts';

export interface StoreKey {
  readonly id: string;
  readonly secret: string;
  /** Of a key that lives for hours, as machines get them. */
  readonly token?: string | undefined;
}

export interface StorePlace {
  readonly bucket: string;
  /** `https://minio.example:9000`; null: Amazon's of the region. */
  readonly endpoint: string | null;
  readonly region: string;
}

/** How long a request may take, ms. */
const REQUEST_MS = 300_000;
/** Bytes of an answer that is read: a backup of 300 MB with room. */
export const BACKUP_BYTES_MAX = 450 * 1024 * 1024;
/** Pages of a list that are read, of a thousand names each. */
const PAGES_MAX = 20;

interface SendOptions {
  readonly isRetry?: boolean;
  readonly range?: string;
  readonly onHeaders?: (headers: Headers) => void;
}

type Source = string | ArrayBuffer | ArrayBufferView;
const bytesOf = (data: Source): Uint8Array =>
  typeof data === 'string'
    ? Buffer.from(data)
    : ArrayBuffer.isView(data)
      ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength)
      : new Uint8Array(data);

/** SHA-256 as the signer takes it, keyed where it is given a secret. */
class Digest {
  readonly #secret: Source | undefined;
  #hash: Hash | Hmac;

  constructor(secret?: Source) {
    this.#secret = secret;
    this.#hash = this.#begin();
  }

  #begin(): Hash | Hmac {
    return this.#secret === undefined ? createHash('sha256') : createHmac('sha256', bytesOf(this.#secret));
  }

  reset(): void {
    this.#hash = this.#begin();
  }

  update(data: Source): void {
    this.#hash.update(bytesOf(data));
  }

  digest(): Promise<Uint8Array> {
    return Promise.resolve(new Uint8Array(this.#hash.digest()));
  }
}

/** A bucket. All methods reject with `failed` in the store's own words, `retryable` where a later try may do. */
export class ObjectStore {
  #place: StorePlace;
  readonly #key: StoreKey;
  readonly signal: AbortSignal;

  constructor(place: StorePlace, key: StoreKey, signal: AbortSignal) {
    this.#place = place;
    this.#key = key;
    this.signal = signal;
  }

  async put(name: string, body: Uint8Array): Promise<void> {
    await this.send('PUT', name, {}, body);
  }

  async get(name: string): Promise<Uint8Array> {
    return this.send('GET', name);
  }

  async remove(name: string): Promise<void> {
    await this.send('DELETE', name);
  }

  /** Names that begin with `prefix`, sorted. */
  async list(prefix: string): Promise<string[]> {
    const names: string[] = [];
    let next: string | undefined;
    for (let page = 0; page < PAGES_MAX; page += 1) {
      const query = { 'list-type': '2', prefix, ...(next === undefined ? {} : { 'continuation-token': next }) };
      const text = Buffer.from(await this.send('GET', '', query)).toString('utf8');
      for (const [, name = ''] of text.matchAll(/<Key>([^<]*)<\/Key>/g)) names.push(name);
      next = /<NextContinuationToken>([^<]*)</.exec(text)?.[1];
      if (next === undefined) return names.sort();
    }
    throw new BeltError('failed', `s3://${this.#place.bucket}/${prefix} has more than ${PAGES_MAX} pages of objects`);
  }

  /** Sends one signed request, and returns the body of its answer. */
  async send(
    method: string,
    name: string,
    query: Record<string, string> = {},
    body?: Uint8Array,
    options: SendOptions = {},
  ): Promise<Uint8Array> {
    const { isRetry = false, range, onHeaders } = options;
    const { bucket, endpoint, region } = this.#place;
    const base = new URL(endpoint ?? `https://s3.${region}.amazonaws.com`);
    const path = `${base.pathname.replace(/\/$/, '')}/${bucket}/${name}`;
    const headers = await this.#signed({ method, base, path, query, body });
    const search = new URLSearchParams(query).toString().replaceAll('+', '%20');
    const url = `${base.origin}${path}${search === '' ? '' : `?${search}`}`;
    const signal = within(REQUEST_MS, this.signal);
    const shown = `s3://${bucket}/${name}`;
    try {
      const answer = await fetch(url, {
        method,
        headers: range === undefined ? headers : { ...headers, range },
        signal,
        // The signature is for one host and region, so a redirect is followed by signing again.
        redirect: 'manual',
        ...(body === undefined ? {} : { body: fresh(body) }),
      });
      const bytes = await readBounded(answer, BACKUP_BYTES_MAX);
      if (answer.ok) onHeaders?.(answer.headers);
      if (answer.ok) return bytes;
      const text = Buffer.from(bytes.subarray(0, 4096)).toString('utf8');
      const actual = bucketRegion(answer, text);
      if (isRetry || actual === null || actual === region) throw refusal(shown, answer.status, text);
      this.#place = { ...this.#place, region: actual };
      return await this.send(method, name, query, body, { ...options, isRetry: true });
    } catch (error) {
      if (error instanceof BeltError) throw error;
      const { message, cause } = error as Error;
      const why = cause instanceof Error ? cause.message : message;
      throw new BeltError('failed', `${shown}: failed to reach ${base.host}: ${why}`, {
        cause: error,
        retryable: true,
      });
    }
  }

  async #signed({ method, base, path, query, body }: Unsigned): Promise<Record<string, string>> {
    const { SignatureV4 } = await import('@smithy/signature-v4');
    const { id, secret, token } = this.#key;
    const credentials = {
      accessKeyId: id,
      secretAccessKey: secret,
      ...(token === undefined ? {} : { sessionToken: token }),
    };
    const signer = new SignatureV4({
      service: 's3',
      region: this.#place.region,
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
        'x-amz-content-sha256': createHash('sha256')
          .update(body ?? '')
          .digest('hex'),
        // Buckets with Object Lock require a checksum, and this is the one that every store accepts.
        ...(body === undefined ? {} : { 'content-md5': createHash('md5').update(body).digest('base64') }),
      },
    };
    const { headers } = await signer.sign(request);
    const { host: _host, ...rest } = headers;
    return rest;
  }
}

/** The body of `answer`. Throws once more than `max` bytes came, whatever length it claims, and ends the connection. */
export async function readBounded({ body }: Response, max: number): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  let size = 0;
  for await (const part of body ?? []) {
    size += part.byteLength;
    if (size > max) throw new Error('the response is too large');
    parts.push(part);
  }
  return Buffer.concat(parts);
}

interface Unsigned {
  readonly method: string;
  readonly base: URL;
  readonly path: string;
  readonly query: Record<string, string>;
  readonly body: Uint8Array | undefined;
}

const fresh = (body: Uint8Array): Uint8Array<ArrayBuffer> => Uint8Array.from(body);

/** The region that a store names for a bucket when it rejects a request; null if it names none. */
function bucketRegion({ headers }: Response, text: string): string | null {
  const named = headers.get('x-amz-bucket-region') ?? /<Region>([^<]*)</.exec(text)?.[1] ?? '';
  // It becomes a part of the host name.
  return /^[a-z0-9-]{1,40}$/.test(named) ? named : null;
}

export function refusal(what: string, status: number, text: string): BeltError {
  const said = (tag: string): string | undefined => new RegExp(`<${tag}>([^<]{1,300})<`).exec(text)?.[1];
  return new BeltError(
    'failed',
    `${what}: ${said('Message') ?? said('Code') ?? `the object store returned status ${status}`}`,
    {
      retryable: status >= 500 || status === 429,
    },
  );
}

/** `s3://BUCKET/PREFIX` in its parts. Throws `usage`. */
export function parseStoreUrl(text: string): { readonly bucket: string; readonly prefix: string } {
  const [, bucket, prefix = ''] = /^s3:\/\/([a-z0-9][a-z0-9.-]{1,61}[a-z0-9])(?:\/([\w./-]*))?$/.exec(text) ?? [];
  if (bucket === undefined)
    throw new BeltError('usage', `Invalid S3 URL '${text.slice(0, 100)}'`, {
      hint: 'Use a URL such as s3://backups/swarm2k.',
    });
  return { bucket, prefix: prefix.replace(/^\/+|\/+$/g, '') };
}

/** Where Amazon tells a machine what it may do. */
const INSTANCE = 'http://169.254.169.254/latest/';

/** The key of the machine's own role (EC2), for some hours. Rejects with `failed` where it has none. */
export async function instanceKey(signal: AbortSignal): Promise<StoreKey> {
  const ask = async (path: string, init: RequestInit = {}): Promise<string> => {
    const answer = await fetch(`${INSTANCE}${path}`, { ...init, signal: within(2_000, signal) });
    if (!answer.ok) throw new Error(`the metadata service returned status ${answer.status}`);
    return answer.text();
  };
  try {
    const ttl = { 'X-aws-ec2-metadata-token-ttl-seconds': '300' };
    const headers = { 'X-aws-ec2-metadata-token': await ask('api/token', { method: 'PUT', headers: ttl }) };
    const roles = 'meta-data/iam/security-credentials/';
    const [role = ''] = (await ask(roles, { headers })).split('\n');
    const key = JSON.parse(await ask(roles + role, { headers })) as Record<string, string | undefined>;
    const { AccessKeyId: id, SecretAccessKey: secret, Token: token } = key;
    if (id === undefined || secret === undefined) throw new Error('the role has no access key');
    return { id, secret, token };
  } catch (error) {
    throw new BeltError(
      'failed',
      `Failed to get object store credentials from this machine's IAM role: ${(error as Error).message}`,
      {
        cause: error,
        hint: 'Pass --store-key to belt swarm backup to use an access key instead.',
      },
    );
  }
}
