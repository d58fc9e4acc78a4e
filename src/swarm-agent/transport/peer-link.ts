/** One manager's send-only connection to another. It reconnects until it is closed. */
import type { Duplex } from 'node:stream';
import { BeltError, asBeltError } from '../../errors.ts';
import type { LogIndex, MemberId, Message } from '../raft/types.ts';
import { FRAME_LIMITS, FrameDecoder, encodeFrame } from '../protocol/frames.ts';
import {
  FORGOTTEN_FRAME,
  GROUP_FRAME,
  HELLO_FRAME,
  PING_FRAME,
  PONG_FRAME,
  REFUSED_FRAME,
  encodeMessages,
  isBulk,
} from './raft-codec.ts';

/** Another manager. */
export interface Peer {
  readonly id: MemberId;
  readonly address: string;
}

/** A manager's report about its own log. */
export interface LogPosition {
  /** The log's ID. A recreated log has a new ID. */
  readonly log: string;
  readonly last: LogIndex;
  /** The last entry that is committed and on disk. The log never shrinks below this index. */
  readonly committed: LogIndex;
}

/** The log positions that managers exchange and remember. */
export interface LogPositions {
  own(): LogPosition;
  /** Records a manager's log position. If its log was rolled back, returns the last entry it had, else null. */
  observe(from: MemberId, holding: LogPosition): LogIndex | null;
  /** Called when another manager remembers that our log reached entry `once`. */
  onRollbackDetected(acknowledged: LogIndex): void;
}

export interface PeerLinksOptions {
  readonly self: MemberId;
  /** The cluster and epoch. Members of another group are refused, so that a stale manager cannot disturb its peers. */
  readonly group: string;
  /** Connects to a manager and verifies its identity. */
  readonly dial: (peer: Peer) => Promise<Duplex>;
  /** Messages that arrived together, in order. */
  readonly onMessages: (messages: Message[]) => void;
  /** Reports a connection change for logging. `error` is null if the connection has opened. */
  readonly onLink?: (peer: Peer, error: BeltError | null) => void;
  /** Called with a peer's group if it differs from ours, on an inbound or outbound connection. */
  readonly onOtherGroup?: (group: string) => void;
  /** Locates a manager that is not a peer. A member with an old log must be able to answer a leader it lacks. */
  readonly findManager?: (id: MemberId) => Peer | undefined;
  readonly logPositions?: LogPositions;
  /** Uniform in [0, 1): spreads the reconnects. */
  readonly random: () => number;
  /** The byte limit on entries and snapshots queued per manager. The oldest are dropped. Default: 16 MiB. */
  readonly queueBytesMax?: number;
  /** The ping interval, ms (default 1,000). The link reconnects after four unanswered pings. */
  readonly pingMs?: number;
}

/** The reconnect backoff in ms. It doubles from `first` up to `last`, and half of it is jitter. */
const BACKOFF = { first: 20, last: 1_000 } as const;
/** The limit on a socket's unsent bytes: enough to fill the link, but few enough for urgent messages to overtake. */
export const SOCKET_BYTES_MAX = 256 * 1024;
/** Unanswered pings until a connection counts as dead. TCP would retry for minutes, long after a partition heals. */
export const UNANSWERED_MAX = 4;
export interface Hello {
  readonly group: string;
  readonly from: MemberId;
  readonly to: MemberId;
  /** Left out by releases up to 0.2. */
  readonly holding?: LogPosition | undefined;
}

export class PeerLink {
  readonly peer: Peer;
  readonly #options: PeerLinksOptions;
  readonly #queueBytesMax: number;
  #socket: Duplex | null = null;
  #timer: NodeJS.Timeout | null = null;
  #failures = 0;
  #openedAt = 0;
  #closed = false;
  /** Entries and snapshots that wait for the socket to drain. */
  #queue: Buffer[] = [];
  #queueBytes = 0;

  constructor(peer: Peer, options: PeerLinksOptions) {
    this.peer = peer;
    this.#options = options;
    this.#queueBytesMax = options.queueBytesMax ?? 16 * 1024 * 1024;
    this.#connect();
  }

  send(messages: readonly Message[]): void {
    const socket = this.#socket;
    if (socket === null) return;
    if (socket.writableLength < SOCKET_BYTES_MAX && this.#queue.length === 0) {
      socket.write(encodeMessages(messages));
      return;
    }
    const urgent = messages.filter((message) => !isBulk(message));
    // Beyond this size the link is blocked, and a buffered message would be stale on arrival.
    if (urgent.length > 0 && socket.writableLength < 2 * SOCKET_BYTES_MAX) socket.write(encodeMessages(urgent));
    for (const message of messages) if (isBulk(message)) this.#enqueue(encodeMessages([message]));
  }

  /** Closes after the buffered data is sent. The next ping destroys a connection that takes longer. */
  end(): void {
    this.#socket?.end();
    this.#socket = null;
    this.close();
  }

  close(): void {
    this.#closed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#socket?.destroy();
    this.#socket = null;
  }

  #enqueue(frames: Buffer): void {
    this.#queue.push(frames);
    this.#queueBytes += frames.length;
    while (this.#queueBytes > this.#queueBytesMax) this.#queueBytes -= this.#queue.shift()?.length ?? 0;
  }

  #drain(): void {
    const socket = this.#socket;
    while (socket !== null && socket.writableLength < SOCKET_BYTES_MAX) {
      const frames = this.#queue.shift();
      if (frames === undefined) break;
      this.#queueBytes -= frames.length;
      socket.write(frames);
    }
  }

  #connect(): void {
    this.#timer = null;
    // Deferred, because the first peers are set during construction of the member that `dial` asks for addresses.
    const dialed = Promise.resolve(this.peer).then(this.#options.dial);
    dialed.then(
      (socket) => (this.#closed ? void socket.destroy() : this.#opened(socket)),
      (error: unknown) => this.#lost(asBeltError(error, 'unreachable')),
    );
  }

  #opened(socket: Duplex): void {
    const { self, group, onLink, onOtherGroup, logPositions } = this.#options;
    let why = new BeltError('unreachable', `Lost the connection to ${this.peer.id} (${this.peer.address})`, {
      machine: this.peer.id,
    });
    let unanswered = 0;
    const decoder = new FrameDecoder(FRAME_LIMITS.small, ({ type, payload }) => {
      if (type === PONG_FRAME) unanswered = 0;
      if (type === GROUP_FRAME && payload.toString() !== group) onOtherGroup?.(payload.toString());
      if (type === FORGOTTEN_FRAME) logPositions?.onRollbackDetected(Number(payload.toString()));
      if (type === REFUSED_FRAME)
        why = new BeltError(
          'unreachable',
          `${this.peer.id} refused the connection: ${payload.toString().slice(0, 1_000)}`,
          { machine: this.peer.id },
        );
    });
    socket.on('data', (chunk: Buffer) => {
      try {
        decoder.push(chunk);
      } catch {
        socket.destroy();
      }
    });
    socket.on('error', () => socket.destroy());
    socket.on('drain', () => this.#drain());
    socket.once('end', () => socket.destroy());
    const pings = setInterval(() => {
      if (unanswered++ < UNANSWERED_MAX)
        return void socket.write(encodeFrame(PING_FRAME, JSON.stringify(logPositions?.own() ?? null)));
      why = new BeltError('unreachable', `${this.peer.id} (${this.peer.address}) is not responding`, {
        machine: this.peer.id,
      });
      socket.destroy();
    }, this.#options.pingMs ?? 1_000);
    pings.unref();
    socket.once('close', () => {
      clearInterval(pings);
      this.#socket = null;
      // Only a lasting connection resets the backoff. One that opens and is rejected at once does not.
      if (performance.now() - this.#openedAt > BACKOFF.last) this.#failures = 0;
      this.#lost(why);
    });
    const hello: Hello = { group, from: self, to: this.peer.id, holding: logPositions?.own() };
    socket.write(encodeFrame(HELLO_FRAME, JSON.stringify(hello)));
    this.#socket = socket;
    this.#openedAt = performance.now();
    onLink?.(this.peer, null);
  }

  #lost(error: BeltError): void {
    this.#queue = [];
    this.#queueBytes = 0;
    if (this.#closed) return;
    this.#options.onLink?.(this.peer, error);
    const pause = Math.min(BACKOFF.last, BACKOFF.first * 2 ** this.#failures++);
    this.#timer = setTimeout(() => this.#connect(), pause * (0.5 + this.#options.random() / 2));
    this.#timer.unref();
  }
}
