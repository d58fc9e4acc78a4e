/**
 * The answering end of `belt/1` and `belt-join/1`: reads requests off one connection, has them authorized and handled,
 * writes the answers.
 */
import type { TLSSocket } from 'node:tls';

import { BeltError, asBeltError, cmd } from '../../errors.ts';
import { type Clock, untilAborted } from '../../concurrency/clock.ts';
import { FRAME_LIMITS, type Frame } from '../protocol/frames.ts';
import type { CallerIdentity } from './authorize.ts';
import { dispatch, type HandlerOf, type ResponseBody, type Stream } from './dispatch.ts';
import { rejectConnection } from '../transport/admission.ts';
import { writeInChunks } from '../transport/write-in-chunks.ts';
import { readFrames } from '../transport/frame-reader.ts';
import type { CallMemories, CallMemory } from './call-memory.ts';
import {
  CALL_LIMITS,
  FRAME_TYPES,
  decodeRequest,
  decodeStream,
  encodeChunk,
  encodeFailure,
  encodeGoodbye,
  encodeResult,
  encodeStream,
  type Request,
} from '../protocol/wire.ts';

export interface Served {
  readonly caller: CallerIdentity;
  readonly serial: string | null;
  /** Says why and closes. */
  end(why: BeltError): void;
}

export interface ServeOptions {
  readonly clock: Clock;
  readonly handlerOf: HandlerOf;
  /**
   * Judges the caller again before each call: its certificate may have been revoked or its role lowered meanwhile.
   * Throws to close the connection.
   */
  readonly recheck: (caller: CallerIdentity, serial: string | null) => CallerIdentity;
  /** Charges the caller for one message; how long no other is read of it, ms. */
  readonly charge: (caller: CallerIdentity) => number;
  readonly memory: CallMemories;
  /** A bug of ours, for the log; the caller is told `failed`. */
  readonly onBug: (call: string, error: unknown) => void;
}

/** Bytes a connection may have unsent before it is cut: the largest answer twice. */
const UNSENT_BYTES_MAX = { trusted: 2 * FRAME_LIMITS.call, others: 1024 * 1024, strangers: 1024 * 1024 } as const;

/** Longest request, bytes. */
const REQUEST_BYTES_MAX = {
  trusted: FRAME_LIMITS.call,
  others: FRAME_LIMITS.small,
  strangers: FRAME_LIMITS.join,
} as const;

/** A body is sent in parts of this size, so that other answers do not wait for all of it, bytes. */
const CHUNK_BYTES = 64 * 1024;

/** A caller that owes a longer pause than this asks without end, and is sent away, ms. */
const DEBT_MS_MAX = 10_000;

const standingOf = ({ role }: CallerIdentity): keyof CallMemories =>
  role === 'operator' || role === 'manager' ? 'trusted' : role === 'none' ? 'strangers' : 'others';

/** How long a connection that ends may take to answer what is under way, and its caller to close its half, ms. */
const END_GRACE_MS = 1000;

/**
 * Serves a connection of `belt/1` until it closes. `notAfterMs`: when the caller's certificate runs out, and the
 * connection with it.
 */
export function serveCalls(
  socket: TLSSocket,
  caller: CallerIdentity,
  serial: string,
  notAfterMs: number,
  options: ServeOptions,
): Served {
  const connection = new Connection(socket, caller, serial, 'call', options);
  connection.endAt(
    notAfterMs - options.clock.now(),
    () =>
      new BeltError('certificate', `The certificate of ${caller.role} ${caller.name} has expired`, {
        hint: cmd`belt certs renew`,
      }),
  );
  return connection;
}

/** Serves the one request of `belt-join/1`. */
export function serveJoin(socket: TLSSocket, options: ServeOptions): Served {
  const connection = new Connection(socket, { role: 'none', name: '' }, null, 'join', options);
  connection.endAt(CALL_LIMITS.joinTimeoutMs, () => new BeltError('timeout', 'The join timed out'));
  return connection;
}

/** Tells a caller that gets no further why, then closes; one that has not closed within `graceMs` is cut. */
export function refuse(socket: TLSSocket, why: BeltError, graceMs: number = END_GRACE_MS): void {
  rejectConnection(socket, encodeGoodbye(why), graceMs);
}

class Connection implements Served {
  readonly caller: CallerIdentity;
  readonly serial: string | null;
  readonly #socket: TLSSocket;
  readonly #protocol: 'call' | 'join';
  readonly #options: ServeOptions;
  readonly #memory: CallMemory;
  /** Most bytes of a request, and of all that are under way here. */
  readonly #requestBytesMax: number;
  readonly #notes = new Map<number, (body: unknown) => void>();
  readonly #onClose: Array<() => void> = [];
  /** Ends the bodies that are being sent, by request. Null until the first, because most callers ask for none. */
  #bodies: Map<number, () => void> | null = null;
  #drained: Promise<void> | null = null;
  #underWay = 0;
  #underWayBytes = 0;
  #requests = 0;
  /** How long the caller is to pause after the messages that came together, ms. */
  #debtMs = 0;
  /** Why the connection is about to end; nothing is begun any more. */
  #ending: BeltError | null = null;

  constructor(
    socket: TLSSocket,
    caller: CallerIdentity,
    serial: string | null,
    protocol: 'call' | 'join',
    options: ServeOptions,
  ) {
    this.#socket = socket;
    writeInChunks(socket);
    this.caller = caller;
    this.serial = serial;
    this.#protocol = protocol;
    this.#options = options;
    const standing = standingOf(caller);
    this.#memory = options.memory[standing];
    this.#requestBytesMax = REQUEST_BYTES_MAX[standing];
    readFrames(socket, {
      limit: this.#requestBytesMax,
      memory: this.#memory.requests,
      after: (ms, act) => options.clock.after(ms, act),
      onFrame: (frame) => this.#take(frame),
      onPause: () => this.#rest(),
      onFailure: (error) => this.end(asBeltError(error, 'bad_request')),
    });
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      this.#memory.responses.release(socket);
      for (const end of this.#bodies?.values() ?? []) end();
      for (const handler of this.#onClose.splice(0)) handler();
    });
  }

  /** `why` is made then: an error holds a stack, and thousands of connections end otherwise. */
  endAt(ms: number, why: () => BeltError): void {
    this.#onClose.push(this.#options.clock.after(ms, () => this.end(why())));
  }

  /**
   * A goodbye tells the caller that nothing unanswered was begun, so what is under way is answered first. What is not
   * done or gone soon is cut.
   */
  end(why: BeltError): void {
    if (this.#ending !== null || this.#socket.writableEnded) return;
    this.#ending = why;
    if (this.#underWay === 0) this.#socket.end(encodeGoodbye(why));
    this.#onClose.push(this.#options.clock.after(END_GRACE_MS, () => this.#socket.destroy()));
  }

  /** Nothing more is read until the caller may send again: a flood waits in its own buffers. */
  #rest(): void {
    const ms = this.#debtMs;
    this.#debtMs = 0;
    if (ms <= 0 || this.#ending !== null) return;
    this.#socket.pause();
    this.#options.clock.after(ms, () => this.#socket.resume());
  }

  #take(frame: Frame): void {
    if (this.#ending !== null) return;
    this.#debtMs = this.#options.charge(this.caller);
    // Before it is served: who is sent away comes again, with as many calls as go at once.
    if (this.#debtMs > DEBT_MS_MAX)
      return this.end(new BeltError('refused', 'Too many calls', { retryable: true, retryAfterMs: DEBT_MS_MAX }));
    if (frame.type === FRAME_TYPES.note) {
      const { id, body } = decodeStream(frame);
      this.#notes.get(id)?.(body);
      this.#bodies?.get(id)?.();
    } else if (frame.type === FRAME_TYPES.request) void this.#serve(decodeRequest(frame), frame.payload.length);
  }

  async #serve(request: Request, bytes: number): Promise<void> {
    const refuse = (why: string): void =>
      void this.#write(encodeFailure(request.id, new BeltError('refused', why, { retryable: true })));
    if (this.#underWay >= CALL_LIMITS.inFlight)
      return refuse(`More than ${CALL_LIMITS.inFlight} concurrent calls on one connection`);
    if (this.#underWay > 0 && this.#underWayBytes + bytes > this.#requestBytesMax)
      return refuse('Too many large concurrent calls on one connection');
    if (this.#protocol === 'join' && this.#requests > 0)
      return this.end(new BeltError('bad_request', 'A join connection allows only one call'));
    this.#requests += 1;
    this.#underWay += 1;
    this.#underWayBytes += bytes;
    let held = 0;
    try {
      this.#memory.requests.reserve(bytes);
      held = bytes;
      const result = await this.#handle(request);
      this.#write(encodeResult(request.id, result));
    } catch (error) {
      if (!(error instanceof BeltError)) this.#options.onBug(request.call, error);
      this.#write(encodeFailure(request.id, asBeltError(error)));
    } finally {
      this.#memory.requests.release(held);
      this.#bodies?.get(request.id)?.();
      this.#underWayBytes -= bytes;
      this.#underWay -= 1;
      if (this.#ending !== null && this.#underWay === 0 && !this.#socket.destroyed)
        this.#socket.end(encodeGoodbye(this.#ending));
    }
  }

  async #handle(request: Request): Promise<unknown> {
    let caller: CallerIdentity;
    try {
      caller = this.#options.recheck(this.caller, this.serial);
    } catch (error) {
      this.end(asBeltError(error, 'certificate'));
      throw error;
    }
    return dispatch(this.#options.handlerOf, request.call, request.params, this.#protocol, {
      caller,
      serial: this.serial,
      request: request.request ?? null,
      first: request.ageMs === undefined ? null : this.#options.clock.now() - request.ageMs,
      deadline: this.#options.clock.monotonic() + (request.timeoutMs ?? CALL_LIMITS.timeoutMs),
      from: this.#socket.remoteAddress ?? null,
      stream: this.#stream(request.id),
    });
  }

  #stream(id: number): Stream {
    return {
      send: (event) => this.#write(encodeStream('event', id, event)),
      onNote: (handler) => void this.#notes.set(id, handler),
      onClose: (handler) => {
        if (this.#socket.destroyed) handler();
        else this.#onClose.push(handler);
      },
      end: (why) => this.end(why),
      openBody: (deadline) => this.#openBody(id, deadline),
    };
  }

  /** Any note under the request's number cancels its body. */
  #openBody(id: number, deadline: number): ResponseBody {
    const { clock } = this.#options;
    const ended = new AbortController();
    const { signal } = ended;
    const end = (): void => {
      cancelTimer();
      this.#bodies?.delete(id);
      ended.abort();
    };
    const cancelTimer = clock.after(deadline - clock.monotonic(), end);
    this.#bodies ??= new Map();
    this.#bodies.get(id)?.();
    this.#bodies.set(id, end);

    const write = async (bytes: Buffer): Promise<void> => {
      for (let at = 0; at === 0 || at < bytes.length; at += CHUNK_BYTES) {
        while (this.#socket.writableNeedDrain) await untilAborted(this.#untilDrained(), signal);
        if (!signal.aborted && !this.#write(encodeChunk(id, bytes.subarray(at, at + CHUNK_BYTES)))) end();
        signal.throwIfAborted();
      }
    };
    return { signal, write };
  }

  #untilDrained(): Promise<void> {
    this.#drained ??= new Promise((resolve) =>
      this.#socket.once('drain', () => {
        this.#drained = null;
        resolve();
      }),
    );
    return this.#drained;
  }

  #write(bytes: Buffer): boolean {
    if (this.#socket.destroyed || this.#socket.writableEnded) return false;
    if (this.#socket.writableLength > UNSENT_BYTES_MAX[standingOf(this.caller)]) {
      this.#socket.destroy();
      return false;
    }
    this.#memory.responses.write(this.#socket, bytes);
    return true;
  }
}
