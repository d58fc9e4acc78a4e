/**
 * The calling end of `belt/1` and `belt-join/1`: one TLS connection, many requests at once. Used by operators and
 * between agents.
 */
import { connect, type TLSSocket } from 'node:tls';

import { requireHostPort } from '../../net/addresses.ts';
import { BeltError, asBeltError, isBeltError } from '../../errors.ts';
import { DialContext } from './dial-context.ts';
import { awaitHandshake, type HandshakeOptions } from './handshake.ts';
import { FRAME_LIMITS, FrameDecoder, type Frame } from '../protocol/frames.ts';
import { coalesceWrites } from '../transport/coalesce-writes.ts';
import { CALLS, type CallName, type CallParams, type CallResult } from '../protocol/calls.ts';
import {
  CALL_LIMITS,
  FRAME_TYPES,
  PATIENT,
  checked,
  decodeAnswer,
  decodeChunk,
  decodeGoodbye,
  decodeStream,
  encodeRequest,
  encodeStream,
} from '../protocol/wire.ts';
import { PATIENT_CONNECT } from '../../net/address-families.ts';

export { DialContext };

export interface CallDialOptions extends HandshakeOptions {
  readonly protocol: 'belt/1' | 'belt-join/1';
  /** All others that come to the port are served first. */
  readonly isPatient?: boolean | undefined;
  /** PEM; null on `belt-join/1`. */
  readonly identity: { readonly key: string; readonly cert: string } | null;
  /** Roots to trust, PEM; empty where `verify` decides alone. */
  readonly roots: readonly string[];
  /** Of who dials often. */
  readonly context?: DialContext;
  /**
   * Judges the other end after the handshake, from its chain and TLS's own verdict; throws `BeltError('certificate')`
   * to close the connection.
   */
  readonly verify: (socket: TLSSocket) => void;
  /**
   * What becomes of a failure that the other end tells; left out: it is told on as it is. `isGoodbye`: it is about the
   * caller, and ends the connection.
   */
  readonly hear?: ((error: BeltError, isGoodbye: boolean) => BeltError) | undefined;
}

export interface CallOptions {
  /** Repeat of a write: the id of its first try. */
  readonly request?: string | undefined;
  /**
   * A repeat: how long ago the first try was, ms. One that is too old to be recognised gets `outcome_unknown` instead
   * of being done twice.
   */
  readonly ageMs?: number | undefined;
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Events that follow the answer (sessions). */
  readonly onEvent?: ((body: unknown) => void) | undefined;
  /** Receives the body that precedes the answer. Events then end with the call, and `signal` cancels it on the agent. */
  readonly onChunk?: ((bytes: Buffer) => void) | undefined;
}

interface Waiting {
  readonly name: CallName;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: BeltError) => void;
}

/** Opens a connection. Rejects with `BeltError`: `unreachable`, `timeout`, or what `verify` throws. */
export async function dial(options: CallDialOptions): Promise<CallClient> {
  const { host, port } = requireHostPort(options.address);
  const socket = connect({
    host,
    port,
    ...PATIENT_CONNECT,
    ALPNProtocols: options.isPatient === true ? [options.protocol, PATIENT] : [options.protocol],
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
    secureContext: (options.context ?? new DialContext()).of(options),
    ...(options.signal === undefined ? {} : { signal: options.signal }),
  });
  socket.setNoDelay(true);
  const client = new CallClient(socket, options.machine, options.hear);
  await awaitHandshake(socket, options);
  try {
    options.verify(socket);
    if (socket.alpnProtocol !== options.protocol)
      throw new BeltError(
        'certificate',
        `${options.machine} (${options.address}) does not support the protocol ${options.protocol}`,
        {
          machine: options.machine,
        },
      );
  } catch (error) {
    socket.destroy();
    throw error;
  }
  return client;
}

/**
 * A connection to one agent. When it ends, every call under way fails: a write with `outcome_unknown`, a read with
 * `unreachable`.
 */
export class CallClient {
  readonly #socket: TLSSocket;
  readonly #machine: string;
  readonly #hear: (error: BeltError, isGoodbye: boolean) => BeltError;
  readonly #waiting = new Map<number, Waiting>();
  readonly #streams = new Map<number, (body: unknown) => void>();
  readonly #bodies = new Map<number, (bytes: Buffer) => void>();
  #heardAt = performance.now();
  #next = 1;
  #underWay = 0;
  readonly #queue: Array<() => void> = [];
  #ended: BeltError | null = null;
  #onClose: Array<(error: BeltError) => void> = [];

  constructor(socket: TLSSocket, machine: string, hear: CallDialOptions['hear'] = (error) => error) {
    this.#socket = socket;
    this.#machine = machine;
    this.#hear = hear;
    const decoder = new FrameDecoder(FRAME_LIMITS.answer, (frame) => this.#take(frame));
    socket.on('data', (chunk: Buffer) => {
      this.#heardAt = performance.now();
      try {
        decoder.push(chunk);
      } catch (error) {
        this.#end(asBeltError(error, 'bad_request', { machine }));
      }
    });
    socket.on('error', (error) =>
      this.#end(
        new BeltError('unreachable', `Lost the connection to ${machine}: ${error.message}`, { machine, cause: error }),
      ),
    );
    socket.on('end', () => this.#end(new BeltError('unreachable', `${machine} closed the connection`, { machine })));
    socket.on('close', () =>
      this.#end(new BeltError('unreachable', `The connection to ${machine} was closed`, { machine })),
    );
  }

  get open(): boolean {
    return this.#ended === null;
  }

  /** How long the agent has sent nothing, ms. */
  get silentMs(): number {
    return performance.now() - this.#heardAt;
  }

  get socket(): TLSSocket {
    return this.#socket;
  }

  /** Called once, at once if it is closed already. */
  onClose(handler: (error: BeltError) => void): void {
    if (this.#ended !== null) handler(this.#ended);
    else this.#onClose.push(handler);
  }

  /** Makes a call. Rejects with the agent's own `BeltError`, or `timeout` / `outcome_unknown` / `unreachable`. */
  async call<N extends CallName>(name: N, params: CallParams<N>, options: CallOptions = {}): Promise<CallResult<N>> {
    // The agent takes no more requests of this connection at once.
    if (this.#underWay >= CALL_LIMITS.inFlight) await new Promise<void>((resolve) => this.#queue.push(resolve));
    this.#underWay += 1;
    try {
      return await this.#call(name, params, options);
    } finally {
      this.#underWay -= 1;
      this.#queue.shift()?.();
    }
  }

  async #call<N extends CallName>(name: N, params: CallParams<N>, options: CallOptions): Promise<CallResult<N>> {
    if (this.#ended !== null) throw this.#ended;
    options.signal?.throwIfAborted();
    const id = this.#next++;
    const timeoutMs = Math.min(options.timeoutMs ?? CALL_LIMITS.timeoutMs, CALL_LIMITS.timeoutMs);
    if (options.onEvent !== undefined) this.#streams.set(id, options.onEvent);
    if (options.onChunk !== undefined) this.#bodies.set(id, options.onChunk);
    const { request, ageMs } = options;
    coalesceWrites(
      this.#socket,
      encodeRequest({
        id,
        call: name,
        params,
        timeoutMs,
        ...(request === undefined ? {} : { request }),
        ...(ageMs === undefined ? {} : { ageMs }),
      }),
    );
    try {
      const result = await this.#answer(id, name, timeoutMs, options.signal);
      return checked(CALLS[name].result, result, `Invalid response from ${this.#machine} to ${name}`) as CallResult<N>;
    } catch (error) {
      this.#streams.delete(id);
      if (options.onChunk !== undefined && options.signal?.aborted) this.note(id, null);
      throw error;
    } finally {
      this.#waiting.delete(id);
      if (this.#bodies.delete(id)) this.#streams.delete(id);
    }
  }

  /** The number the next call will have: what notes of a session are sent under. */
  get nextId(): number {
    return this.#next;
  }

  /** Sends a note of the session that was opened as request `id`. False when the connection is gone or clogged. */
  note(id: number, body: unknown): boolean {
    return this.#ended === null && this.#socket.write(encodeStream('note', id, body));
  }

  close(): void {
    this.#end(
      new BeltError('unreachable', `The connection to ${this.#machine} was closed`, { machine: this.#machine }),
    );
  }

  #answer(id: number, name: CallName, timeoutMs: number, signal: AbortSignal | undefined): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const machine = this.#machine;
      const lost = (code: 'timeout' | 'interrupted', message: string): void =>
        finish(() =>
          reject(
            CALLS[name].write
              ? unknownOutcome(name, machine)
              : new BeltError(code, message, { machine, cause: signal?.reason }),
          ),
        );
      // A little longer than the agent itself takes, so that its own reason arrives first.
      const timer = setTimeout(
        () => lost('timeout', `Timed out after ${timeoutMs} ms waiting for ${machine} to respond to ${name}`),
        timeoutMs + 500,
      );
      const onAbort = (): void => lost('interrupted', `${name} on ${machine} was interrupted`);
      const finish = (act: () => void): void => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', onAbort);
        act();
      };
      signal?.addEventListener('abort', onAbort, { once: true });
      this.#waiting.set(id, {
        name,
        resolve: (value) => finish(() => resolve(value)),
        reject: (error) => finish(() => reject(error)),
      });
    });
  }

  #take(frame: Frame): void {
    if (frame.type === FRAME_TYPES.answer) {
      const { id, result, error } = decodeAnswer(frame);
      const waiting = this.#waiting.get(id);
      if (error !== undefined) waiting?.reject(this.#hear(error, false));
      else waiting?.resolve(result);
    } else if (frame.type === FRAME_TYPES.event) {
      const { id, body } = decodeStream(frame);
      this.#streams.get(id)?.(body);
    } else if (frame.type === FRAME_TYPES.chunk) {
      const { id, bytes } = decodeChunk(frame);
      this.#bodies.get(id)?.(bytes);
    } else if (frame.type === FRAME_TYPES.goodbye) this.#end(this.#hear(decodeGoodbye(frame), true));
  }

  #end(error: BeltError): void {
    if (this.#ended !== null) return;
    this.#ended = error;
    this.#socket.destroy();
    for (const { name, reject } of this.#waiting.values()) {
      // The agent said why it closed the connection: then the call was never begun.
      reject(CALLS[name].write && isBeltError(error, 'unreachable') ? unknownOutcome(name, this.#machine) : error);
    }
    this.#waiting.clear();
    this.#streams.clear();
    for (const handler of this.#onClose.splice(0)) handler(error);
  }
}

function unknownOutcome(name: CallName, machine: string): BeltError {
  return new BeltError(
    'outcome_unknown',
    `The response from ${machine} to ${name} was lost. The change may or may not have been applied.`,
    { machine, hint: { rerun: true, text: 'It is safe to rerun the command.' } },
  );
}
