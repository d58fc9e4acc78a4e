/** The operator's client for the image stores of the managers. */
import { pipeline, Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { createGzip, gzipSync } from 'node:zlib';
import * as v from 'valibot';
import { getStreamAsBuffer, MaxBufferError } from 'get-stream';

import { interruption, within } from '../../concurrency/clock.ts';
import { asBeltError, BeltError, cmd, isBeltError } from '../../errors.ts';
import { IMAGE_LIMITS, type ImageRequest, requestOn, StoreStatus } from '../../swarm-agent/protocol/images.ts';
import { quoteMachine } from '../client/agent-errors.ts';
import { RELAYED_BYTES } from '../client/agent-relay.ts';
import { type RelayRequest, responseOf } from '../client/relay-client.ts';
import type { Swarm } from '../client/swarm.ts';

/** The longest time that a manager may take to copy images from the others. */
const SYNC_MS = 1_800_000;
const STATUS_MS = 10_000;
const Failure = v.pipe(v.string(), v.parseJson(), v.object({ errors: v.tuple([v.object({ message: v.string() })]) }));

type StoreAccess = Pick<Swarm, 'connect'> & Partial<Pick<Swarm, 'relay'>>;
type Response = Readable & { readonly statusCode?: number | undefined };

export class ImageStore {
  readonly manager: string;
  readonly #swarm: StoreAccess;
  readonly #signal: AbortSignal;

  constructor(swarm: StoreAccess, manager: string, signal: AbortSignal) {
    [this.#swarm, this.manager, this.#signal] = [swarm, manager, signal];
  }

  async has(digest: string): Promise<boolean> {
    return (await this.#sendSmall({ method: 'HEAD', path: `/blobs/${digest}` })).resume().statusCode === 200;
  }

  /** Uploads a blob, compressed. Resolves with the number of bytes that were sent. */
  async upload(digest: string, size: number, content: Readable, { isCompressed = false } = {}): Promise<number> {
    const request = { method: 'PUT', path: `/blobs/${digest}`, headers: { 'x-blob-size': `${size}` } } as const;
    if (size <= RELAYED_BYTES.operator) {
      const compressed = gzipSync(
        await buffer(content).catch((error: unknown) => Promise.reject(this.#failure(error))),
      );
      (await this.#sendSmall({ ...request, body: compressed })).resume();
      return compressed.length;
    }

    let sent = 0;
    // An error of `content` reaches the request through the destroyed gzip stream.
    const body = pipeline(content, createGzip({ level: isCompressed ? 0 : 1, chunkSize: 1 << 18 }), () => undefined);
    body.pause().on('data', (chunk: Buffer) => {
      sent += chunk.length;
    });
    try {
      (await this.#send({ ...request, body })).resume();
    } finally {
      body.destroy();
    }
    return sent;
  }

  /** Reads a blob of at most `bytesMax` into memory. Null if this manager does not have it. */
  async download(digest: string, bytesMax: number): Promise<Buffer | null> {
    const request = { method: 'GET', path: `/blobs/${digest}` } as const;
    const response = await (bytesMax <= IMAGE_LIMITS.manifestBytes ? this.#sendSmall(request) : this.#send(request));
    const content = await this.#read(response, response.statusCode === 404 ? IMAGE_LIMITS.manifestBytes : bytesMax);
    return response.statusCode === 404 ? null : content;
  }

  /** Streams a blob of the expected `size`. Throws `failed` if this manager does not have it. */
  async *stream(digest: string, size = Number.POSITIVE_INFINITY): AsyncGenerator<Buffer> {
    const request = { method: 'GET', path: `/blobs/${digest}` } as const;
    const response = await (size <= IMAGE_LIMITS.manifestBytes ? this.#sendSmall(request) : this.#send(request));
    try {
      if (response.statusCode === 404) throw new BeltError('failed', `${this.manager} does not have layer ${digest}`);
      yield* response;
    } catch (error) {
      response.destroy();
      throw this.#failure(error);
    }
  }

  /** `sync` first copies missing images from the other managers. `prune` also deletes unlisted blobs. */
  async status(first: 'sync' | 'prune' | null = null): Promise<StoreStatus> {
    const ms = first === null ? STATUS_MS : SYNC_MS;
    const request = { method: first === null ? 'GET' : 'POST', path: `/${first ?? 'status'}` } as const;
    const response = await this.#sendSmall(request, { idleMs: ms, signal: within(ms, this.#signal) });
    const text = (await this.#read(response, IMAGE_LIMITS.manifestBytes)).toString();
    const status = v.safeParse(v.pipe(v.string(), v.parseJson(), StoreStatus), text);
    if (status.success) return status.output;
    throw new BeltError('failed', `${this.manager} returned an invalid image status`, { machine: this.manager });
  }

  /** {@link #send} over the open connection to the agent, if there is one. The response is held in memory. */
  async #sendSmall(
    request: Omit<RelayRequest, 'to' | 'method'> & Pick<ImageRequest, 'method'>,
    limits: Pick<ImageRequest, 'idleMs' | 'signal'> = {},
  ): Promise<Response> {
    const relayed = await this.#swarm
      .relay?.(this.manager, { ...request, to: 'images' }, limits.signal ?? this.#signal)
      .catch((error: unknown) =>
        Promise.reject(this.#failure(limits.signal?.aborted ? new Error('timed out') : error)),
      );
    if (relayed != null) return this.#checked(responseOf(relayed));

    const { body, headers = {}, ...rest } = request;
    return this.#send({ ...rest, ...limits, headers, ...(body && { body: Readable.from([body]) }) });
  }

  /** Resolves with a response of status 2xx or 404. */
  async #send(request: ImageRequest): Promise<Response> {
    const response = await this.#swarm
      .connect(this.manager, 'images')
      .then((socket) => requestOn(socket, { signal: this.#signal, ...request }))
      .catch((error: unknown) => Promise.reject(this.#failure(error)));
    return this.#checked(response);
  }

  async #checked(response: Response): Promise<Response> {
    const { manager: machine } = this;
    const { statusCode = 500 } = response;
    if (statusCode < 300 || statusCode === 404) return response;
    const failure = v.safeParse(Failure, (await this.#read(response, IMAGE_LIMITS.manifestBytes)).toString());
    const message = quoteMachine(machine, failure.success ? failure.output.errors[0].message : `HTTP ${statusCode}`);
    if (statusCode === 507) throw new BeltError('disk', message, { machine, hint: cmd`belt image prune --dry-run` });
    throw new BeltError('failed', message, { machine, hint: cmd`belt logs ${machine}` });
  }

  async #read(response: Response, bytesMax: number): Promise<Buffer> {
    try {
      return await getStreamAsBuffer(response, { maxBuffer: bytesMax });
    } catch (error) {
      throw this.#failure(
        error instanceof MaxBufferError ? new Error(`the response is larger than ${bytesMax} bytes`) : error,
      );
    }
  }

  #failure(error: unknown): BeltError {
    const { manager: machine } = this;
    if (this.#signal.aborted) return interruption(this.#signal);
    if (isBeltError(error)) return error;
    return new BeltError(
      'unreachable',
      `Failed to reach the image store on ${machine}: ${asBeltError(error).message}`,
      { machine, cause: error },
    );
  }
}
