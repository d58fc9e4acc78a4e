/** The connection of one manager to one other, on which it only sends: dialed again and again until it is closed. */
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

/** What a manager says of its own log. */
export interface Holding {
  /** Names the log: one that was begun anew is another. */
  readonly log: string;
  readonly last: LogIndex;
  /** So much is committed and on its disk: the log never ends before. */
  readonly committed: LogIndex;
}

/** What managers tell each other of their logs, and remember. */
export interface Holdings {
  own(): Holding;
  /** A manager says what it holds; answers with the last entry that it had where its log went back, else null. */
  hear(from: MemberId, holding: Holding): LogIndex | null;
  /** Another manager remembers that our log reached that far. */
  forgotten(once: LogIndex): void;
}

export interface PeerLinksOptions {
  readonly self: MemberId;
  /** The cluster and epoch. Members of another group are refused, so that a stale manager cannot disturb its peers. */
  readonly group: string;
  /** Connects to a manager and checks that it is the one meant. */
  readonly dial: (peer: Peer) => Promise<Duplex>;
  /** Messages that arrived together, in order. */
  readonly onMessages: (messages: Message[]) => void;
  /** A connection came or went, for the log. `error` null: it is open. */
  readonly onLink?: (peer: Peer, error: BeltError | null) => void;
  /** A manager at either end of a connection is of this group and not of ours. */
  readonly onOtherGroup?: (group: string) => void;
  /** Locates a manager that is not a peer. A member with an old log must be able to answer a leader it lacks. */
  readonly managerCalled?: (id: MemberId) => Peer | undefined;
  readonly holdings?: Holdings;
  /** Uniform in [0, 1): spreads the reconnects. */
  readonly random: () => number;
  /** Most bytes of entries and snapshots that wait for one manager; beyond it the oldest go. Default 16 MiB. */
  readonly queueBytesMax?: number;
  /** The ping interval, ms (default 1,000). The link reconnects after four unanswered pings. */
  readonly pingMs?: number;
}

/** Pause before dialing again, ms: doubled from the first to the last, and half of it random. */
const BACKOFF = { first: 20, last: 1_000 } as const;
/** Bytes handed to a socket ahead of what it has sent: enough to fill the way, little enough to overtake. */
export const SOCKET_BYTES_MAX = 256 * 1024;
/** Unanswered pings until a connection counts as dead. TCP would retry for minutes, long after a partition heals. */
export const UNANSWERED_MAX = 4;
export interface Hello {
  readonly group: string;
  readonly from: MemberId;
  readonly to: MemberId;
  /** Left out by releases up to 0.2. */
  readonly holding?: Holding | undefined;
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
    // Beyond this the way is blocked altogether, and a message that waits would only be stale.
    if (urgent.length > 0 && socket.writableLength < 2 * SOCKET_BYTES_MAX) socket.write(encodeMessages(urgent));
    for (const message of messages) if (isBulk(message)) this.#enqueue(encodeMessages([message]));
  }

  /** Closes once what was given to the connection is sent; the next ping cuts one that takes longer. */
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
    // In a turn of its own: the first peers are set while the member is being made that `dial` asks where they are.
    const dialed = Promise.resolve(this.peer).then(this.#options.dial);
    dialed.then(
      (socket) => (this.#closed ? void socket.destroy() : this.#opened(socket)),
      (error: unknown) => this.#lost(asBeltError(error, 'unreachable')),
    );
  }

  #opened(socket: Duplex): void {
    const { self, group, onLink, onOtherGroup, holdings } = this.#options;
    let why = new BeltError('unreachable', `Lost the connection to ${this.peer.id} (${this.peer.address})`, {
      machine: this.peer.id,
    });
    let unanswered = 0;
    const decoder = new FrameDecoder(FRAME_LIMITS.small, ({ type, payload }) => {
      if (type === PONG_FRAME) unanswered = 0;
      if (type === GROUP_FRAME && payload.toString() !== group) onOtherGroup?.(payload.toString());
      if (type === FORGOTTEN_FRAME) holdings?.forgotten(Number(payload.toString()));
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
        return void socket.write(encodeFrame(PING_FRAME, JSON.stringify(holdings?.own() ?? null)));
      why = new BeltError('unreachable', `${this.peer.id} (${this.peer.address}) is not responding`, {
        machine: this.peer.id,
      });
      socket.destroy();
    }, this.#options.pingMs ?? 1_000);
    pings.unref();
    socket.once('close', () => {
      clearInterval(pings);
      this.#socket = null;
      // A connection that held was a success; one that is refused at once is not, however often it is opened.
      if (performance.now() - this.#openedAt > BACKOFF.last) this.#failures = 0;
      this.#lost(why);
    });
    const hello: Hello = { group, from: self, to: this.peer.id, holding: holdings?.own() };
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
