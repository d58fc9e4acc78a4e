/**
 * The calling end of `node.request` and `node.observe`, which use the open connection to a manager in place of a new
 * one. A result of null means that the caller must do without.
 */
import { Readable } from 'node:stream';

import { asBeltError, BeltError, type ErrorCode, isBeltError } from '../../errors.ts';
import type { CallParams, CallResult } from '../../swarm-agent/protocol/calls.ts';
import { ObservationEvent, RELAY_LIMITS, type ReadStep, readKey } from '../../swarm-agent/protocol/relay-calls.ts';
import { checked } from '../../swarm-agent/protocol/wire.ts';
import type { CallClient, CallOptions } from '../../swarm-agent/rpc/client.ts';

export interface RelayRequest extends Omit<CallParams<'node.request'>, 'body'> {
  readonly body?: Buffer | undefined;
}

export interface RelayResponse {
  readonly status: number;
  readonly body: Buffer;
}

/** The parts of an HTTP response that its readers use. */
export const responseOf = ({ status, body }: RelayResponse): Readable & { readonly statusCode: number } =>
  Object.assign(Readable.from([body], { objectMode: false }), { statusCode: status });

/** The responses of an observation as JSON, by `readKey()`. */
export type Observation = ReadonlyMap<string, Buffer>;

/** The time limits for a call, and for the agent's first sign of life. Those match a new connection's, in ms. */
export const RELAY_MS = { call: 30_000, watch: 120_000, silent: 5_000, silentChange: 20_000 } as const;
/** Tasks of thousands of nodes are some tens of megabytes. */
export const RESPONSE_BYTES_MAX = 256 * 1024 * 1024;
/** The agent has not begun a call that fails with one of these. */
const NOT_BEGUN: ReadonlySet<ErrorCode> = new Set(['bad_request', 'forbidden', 'refused', 'certificate']);

const stalled = new WeakSet<CallClient>();

const isUsable = (client: CallClient): boolean => !(stalled.has(client) && client.silentMs >= RELAY_MS.silent);

/** Collects a body. A chunk above the limit throws, which closes the connection. */
class Body {
  #chunks: Buffer[] = [];
  #bytes = 0;

  add(chunk: Buffer, bytesMax: number): void {
    this.#bytes += chunk.length;
    if (this.#bytes > bytesMax) throw new BeltError('engine', `The response is larger than ${bytesMax} bytes`);
    this.#chunks.push(chunk);
  }

  take(): Buffer {
    const bytes = Buffer.concat(this.#chunks);
    this.#chunks = [];
    this.#bytes = 0;
    return bytes;
  }
}

interface Exchange extends CallOptions {
  readonly onChunk: (bytes: Buffer) => void;
  /** The call rejects with `unreachable` if the agent sends nothing for this long, while `isWatched` holds. */
  readonly silentMs: number;
  readonly isWatched: () => boolean;
}

async function exchange<N extends 'node.request' | 'node.observe'>(
  client: CallClient,
  name: N,
  params: CallParams<N>,
  { silentMs, isWatched, ...options }: Exchange,
): Promise<CallResult<N>> {
  const silence = new AbortController();
  const check = (): void => {
    if (isWatched() && client.silentMs >= silentMs / 2) silence.abort();
  };
  // If this process was busy, the timer fires before the response is read.
  const timer = setInterval(() => setImmediate(check), silentMs);
  const signal = options.signal === undefined ? silence.signal : AbortSignal.any([options.signal, silence.signal]);

  try {
    return await client.call(name, params, { ...options, signal });
  } catch (error) {
    if (!silence.signal.aborted) throw error;
    stalled.add(client);
    throw new BeltError('unreachable', `the agent did not respond within ${silentMs / 1000}s`);
  } finally {
    clearInterval(timer);
  }
}

/** Rejects with `timeout`, and with `unreachable` if a change to an engine may have been made. */
export async function relayRequest(
  client: CallClient,
  { body: sent, ...request }: RelayRequest,
  signal?: AbortSignal,
): Promise<RelayResponse | null> {
  if (!isUsable(client)) return null;
  const isRepeatable = request.to === 'images' || request.method === 'GET';
  const body = new Body();
  let hasBegun = false;

  try {
    const params = { ...request, body: sent?.toString('base64') };
    const { status } = await exchange(client, 'node.request', params, {
      signal,
      timeoutMs: RELAY_MS.call,
      silentMs: isRepeatable ? RELAY_MS.silent : RELAY_MS.silentChange,
      isWatched: () => !hasBegun,
      onChunk: (chunk) => {
        hasBegun = true;
        body.add(chunk, RESPONSE_BYTES_MAX);
      },
    });
    return status === null ? null : { status, body: body.take() };
  } catch (error) {
    if (signal?.aborted || !isBeltError(error)) throw error;
    if (!hasBegun && NOT_BEGUN.has(error.code)) return null;
    // Copying images between managers can take longer than a call may.
    if (isRepeatable && (error.code === 'unreachable' || request.to === 'images')) return null;
    throw error;
  }
}

function splitResponses(reads: NonNullable<ObservationEvent['reads']>, bytes: Buffer): Observation {
  const responses = new Map<string, Buffer>();
  let at = 0;
  for (const { read, bytes: length } of reads) {
    responses.set(readKey(read), bytes.subarray(at, at + length));
    at += length;
  }
  if (at !== bytes.length) throw new BeltError('bad_request', 'Invalid observation');
  return responses;
}

/** Calls `onObservation` for each observation. Resolves when the stream ends, also after a failure. */
export async function relayObservations(
  client: CallClient,
  params: { readonly steps: readonly ReadStep[]; readonly everyMs?: number },
  onObservation: (observation: Observation) => void,
  signal?: AbortSignal,
): Promise<void> {
  if (!isUsable(client)) return;
  const isRepeated = params.everyMs !== undefined;
  const body = new Body();
  let last: Observation = new Map();
  let hasBegun = false;

  const options: Exchange = {
    signal,
    timeoutMs: isRepeated ? RELAY_MS.watch : RELAY_MS.call,
    silentMs: RELAY_MS.silent,
    isWatched: () => isRepeated || !hasBegun,
    onChunk: (chunk) => {
      hasBegun = true;
      body.add(chunk, RELAY_LIMITS.observationBytes);
    },
    onEvent: (event) => {
      const { reads } = checked(ObservationEvent, event, 'Invalid observation');
      if (reads !== null) last = splitResponses(reads, body.take());
      onObservation(last);
    },
  };
  await exchange(client, 'node.observe', { ...params, steps: [...params.steps] }, options).catch(asBeltError);
}
