/**
 * The part of a registry that one `docker push` requires, on loopback. It serves no content, and accepts only a
 * repository whose name is random. Blobs are verified, and stored in a folder as `blobs/sha256/HEX`.
 */
import { createHash, type Hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createWriteStream, mkdirSync, renameSync, statSync } from 'node:fs';
import { createServer, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';

export interface PushEndpoint extends AsyncDisposable {
  /** The name to push to, without a tag. */
  readonly repository: string;
  /** Why a blob could not be stored, if that has happened. */
  readonly failure: () => unknown;
  /** Aborts when Docker has sent nothing for `idleMs`. */
  readonly stalled: AbortSignal;
}

export interface EndpointOptions {
  readonly folder: string;
  /** The most that the push may send in all. */
  readonly bytesMax: number;
  /** Default: 20 seconds. */
  readonly idleMs?: number | undefined;
  /** The size of a blob that Docker need not send, or null. */
  readonly sizeIfKnown: (digest: string) => Promise<number | null>;
}

type Reply = readonly [status: number, headers?: OutgoingHttpHeaders];

interface Upload {
  readonly file: string;
  readonly hash: Hash;
  size: number;
}

const DIGEST = /^sha256:[0-9a-f]{64}$/;
const UPLOADS_MAX = 1_000;
const IDLE_MS = 20_000;

export const blobFile = (digest: string): string => `blobs/${digest.replace(':', '/')}`;

class Receiver {
  readonly #options: EndpointOptions;
  readonly #root: string;
  readonly #uploads: Upload[] = [];
  readonly #idle: NodeJS.Timeout;
  #bytes = 0;

  constructor(options: EndpointOptions, name: string, idle: NodeJS.Timeout) {
    this.#options = options;
    this.#idle = idle;
    this.#root = `/v2/${name}/`;
  }

  async answer(request: IncomingMessage): Promise<Reply> {
    this.#idle.refresh();
    const { pathname, searchParams } = new URL(request.url ?? '/', 'http://localhost');
    if (pathname === '/v2/') return [200];
    if (!pathname.startsWith(this.#root)) return [404];

    const [kind, reference = '', id = ''] = pathname.slice(this.#root.length).split('/');
    const call = `${request.method} ${kind}`;
    if (call === 'HEAD blobs' && DIGEST.test(reference)) return this.#stat(reference);
    if (call === 'PUT manifests') return this.#commit(await this.#append(this.#begin(), request), null);
    if (call === 'POST blobs') return this.#progress(this.#begin());

    const upload = reference === 'uploads' && id !== '' ? this.#uploads[Number(id)] : undefined;
    if (upload === undefined) return [404];
    if (call === 'PATCH blobs') return this.#progress(await this.#append(upload, request));
    if (call === 'PUT blobs')
      return this.#commit(await this.#append(upload, request), searchParams.get('digest') ?? '');
    return [404];
  }

  async #stat(digest: string): Promise<Reply> {
    const received = statSync(path.join(this.#options.folder, blobFile(digest)), { throwIfNoEntry: false });
    const size = received?.size ?? (await this.#options.sizeIfKnown(digest));
    if (size === null) return [404];
    return [
      200,
      { 'content-length': size, 'content-type': 'application/octet-stream', 'docker-content-digest': digest },
    ];
  }

  #begin(): Upload {
    if (this.#uploads.length === UPLOADS_MAX) throw new Error(`the push has more than ${UPLOADS_MAX} blobs`);
    const upload = {
      file: path.join(this.#options.folder, `upload-${this.#uploads.length}`),
      hash: createHash('sha256'),
      size: 0,
    };
    this.#uploads.push(upload);
    return upload;
  }

  #progress(upload: Upload): Reply {
    const id = this.#uploads.indexOf(upload);
    const range = `0-${Math.max(0, upload.size - 1)}`;
    return [202, { location: `${this.#root}blobs/uploads/${id}`, 'docker-upload-uuid': id, range }];
  }

  async #append(upload: Upload, request: IncomingMessage): Promise<Upload> {
    const count = (chunk: Buffer): void => {
      this.#idle.refresh();
      upload.hash.update(chunk);
      upload.size += chunk.length;
      this.#bytes += chunk.length;
      if (this.#bytes > this.#options.bytesMax) request.destroy(new Error('the push is larger than its image'));
    };
    await pipeline(request.on('data', count), createWriteStream(upload.file, { flags: 'a', highWaterMark: 1 << 20 }));
    return upload;
  }

  /** A manifest comes without an `expected` digest. */
  #commit({ file, hash }: Upload, expected: string | null): Reply {
    const digest = `sha256:${hash.copy().digest('hex')}`;
    if ((expected ?? digest) !== digest) return [400];

    renameSync(file, path.join(this.#options.folder, blobFile(digest)));
    return [201, { location: `${this.#root}blobs/${digest}`, 'docker-content-digest': digest }];
  }
}

export async function openPushEndpoint(options: EndpointOptions): Promise<PushEndpoint> {
  mkdirSync(path.join(options.folder, 'blobs/sha256'), { recursive: true });
  const name = `belt-push-${randomBytes(16).toString('hex')}`;
  const stall = new AbortController();
  const idle = setTimeout(() => stall.abort(), options.idleMs ?? IDLE_MS).unref();
  const receiver = new Receiver(options, name, idle);

  let failure: unknown;
  // Docker retries a server error for a minute, but not a refusal.
  const refuse = (error: unknown): Reply => {
    failure ??= error;
    return [403];
  };
  // Compressing a large layer can take longer than Node's limit for a request.
  const server = createServer({ requestTimeout: 0 }, (request, response) => {
    const send = ([status, headers]: Reply): void => {
      response
        .writeHead(status, { 'docker-distribution-api-version': 'registry/2.0', 'content-length': 0, ...headers })
        .end();
    };
    void receiver.answer(request).catch(refuse).then(send);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');

  return {
    repository: `127.0.0.1:${(server.address() as AddressInfo).port}/${name}`,
    failure: () => failure,
    stalled: stall.signal,
    async [Symbol.asyncDispose]() {
      clearTimeout(idle);
      server.closeAllConnections();
      await once(server.close(), 'close');
    },
  };
}
