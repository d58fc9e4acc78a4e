/**
 * The connections of one manager to the others. Each manager dials every other one and only sends on the connections it
 * dialed; what it receives comes in on those the others dialed. A connection has a bounded queue: what does not fit is
 * dropped, as Raft allows, so a slow or dead manager slows no other. Votes, heartbeats and replies overtake entries and
 * snapshots that wait.
 */
import type { Duplex } from 'node:stream';
import { BeltError, asBeltError } from '../../errors.ts';
import type { MemberId, Message } from '../raft/types.ts';
import { FRAME_LIMITS, encodeFrame, type Frame } from '../protocol/frames.ts';
import { rejectConnection } from './admission.ts';
import { FrameMemory, readFrames } from './frame-reader.ts';
import {
  PeerLink,
  SOCKET_BYTES_MAX,
  UNANSWERED_MAX,
  type Hello,
  type LogPosition,
  type Peer,
  type PeerLinksOptions,
} from './peer-link.ts';
import {
  FORGOTTEN_FRAME,
  GROUP_FRAME,
  HELLO_FRAME,
  PING_FRAME,
  PONG_FRAME,
  REFUSED_FRAME,
  decodeMessage,
} from './raft-codec.ts';

const PONG = encodeFrame(PONG_FRAME, '');
/** A connection that brings no hello for so long is cut, ms. */
const HELLO_TIMEOUT_MS = 5_000;

export class PeerLinks {
  readonly #options: PeerLinksOptions;
  readonly #links = new Map<MemberId, PeerLink>();
  /** Those that take the place of a link once they are connected. */
  readonly #next = new Map<MemberId, PeerLink>();
  readonly #incoming = new Set<Duplex>();
  readonly #pingMs: number;
  /** Four of the longest messages at once. */
  readonly #memory = new FrameMemory(4 * FRAME_LIMITS.raft);
  /** What managers are told; ours, until the group went on without us. */
  #group: string;
  /** Why no connection is taken any more. */
  #over: string | null = null;

  constructor(options: PeerLinksOptions) {
    this.#options = options;
    this.#group = options.group;
    this.#pingMs = options.pingMs ?? 1_000;
  }

  /** The members to be connected to from now on. Connections to others are closed, a changed address is dialed anew. */
  setPeers(peers: readonly Peer[]): void {
    const wanted = new Map(peers.filter(({ id }) => id !== this.#options.self).map((peer) => [peer.id, peer]));
    for (const [id, link] of this.#links) {
      if (wanted.get(id)?.address === link.peer.address) continue;
      link.close();
      this.#links.delete(id);
      this.#next.get(id)?.close();
      this.#next.delete(id);
    }
    for (const [id, peer] of wanted) if (!this.#links.has(id)) this.#links.set(id, new PeerLink(peer, this.#options));
  }

  /**
   * Connects to all managers anew. What is to be sent goes the old way until the new one is open, for `graceMs` at
   * most: a busy manager takes its time to shake hands, and one that hears no leader meanwhile elects another.
   */
  renew(graceMs: number): void {
    for (const [id, { peer }] of this.#links) {
      this.#next.get(id)?.close();
      const replace = (): void => {
        clearTimeout(late);
        if (this.#next.get(id) !== next) return;
        this.#next.delete(id);
        this.#links.get(id)?.end();
        this.#links.set(id, next);
      };
      const late = setTimeout(replace, graceMs).unref();
      // To the manager it is the same connection, until it is lost.
      const onLink: PeerLinksOptions['onLink'] = (to, error) => {
        if (this.#next.get(id) !== next) this.#options.onLink?.(to, error);
        else if (error === null) replace();
      };
      const next = new PeerLink(peer, { ...this.#options, onLink });
      this.#next.set(id, next);
    }
  }

  /** Sends what can be sent; messages to a manager that is not connected are dropped. Never blocks. */
  send(messages: readonly Message[]): void {
    if (messages.length === 0) return;
    const first = messages[0]!.to;
    if (messages.every(({ to }) => to === first)) return this.#linkTo(first)?.send(messages);
    const byPeer = Map.groupBy(messages, ({ to }) => to);
    for (const [id, part] of byPeer) this.#linkTo(id)?.send(part);
  }

  /** One that is no peer is connected to until the peers are set anew. */
  #linkTo(id: MemberId): PeerLink | undefined {
    const { findManager: managerCalled } = this.#options;
    const peer = this.#links.has(id) || this.#over !== null ? undefined : managerCalled?.(id);
    if (peer !== undefined) this.#links.set(id, new PeerLink(peer, this.#options));
    return this.#links.get(id);
  }

  /** Takes a connection that the manager `from` (by its certificate) has opened. */
  accept(socket: Duplex, from: MemberId): void {
    socket.on('error', () => socket.destroy());
    if (this.#over !== null) return this.refuse(socket, this.#over);
    this.#incoming.add(socket);
    const timer = setTimeout(() => this.refuse(socket, 'timed out waiting for a hello message'), HELLO_TIMEOUT_MS);
    let greeted = false;
    let batch: Message[] = [];
    const take = (frame: Frame): void => {
      if (!greeted) {
        this.#greet(socket, frame, from);
        greeted = true;
        return clearTimeout(timer);
      }
      if (frame.type === PING_FRAME) return this.#pinged(socket, from, frame.payload.toString());
      const message = decodeMessage(frame, from, this.#options.self);
      if (message !== null) batch.push(message);
    };
    const deliver = (): void => {
      silent.refresh();
      if (batch.length === 0) return;
      const messages = batch;
      batch = [];
      this.#options.onMessages(messages);
    };
    const silent = setTimeout(() => socket.destroy(), UNANSWERED_MAX * this.#pingMs + HELLO_TIMEOUT_MS);
    silent.unref();
    readFrames(socket, {
      limit: FRAME_LIMITS.raft,
      memory: this.#memory,
      onFrame: take,
      onPause: deliver,
      onFailure: (error) => {
        this.refuse(socket, asBeltError(error).message);
        deliver();
      },
    });
    socket.once('end', () => socket.destroy());
    socket.once('close', () => {
      clearTimeout(timer);
      clearTimeout(silent);
      this.#incoming.delete(socket);
    });
  }

  /**
   * The managers went on as `group` without this one: all who are connected, and all who come, are told and sent away.
   */
  observeEpoch(group: string): void {
    this.#group = group;
    this.#over = `the cluster was rebuilt as Raft group ${group}`;
    this.setPeers([]);
    for (const socket of this.#incoming) this.refuse(socket, this.#over);
  }

  /** Closes the connection, after a word on why and of which group this manager is. */
  refuse(socket: Duplex, why: string): void {
    this.#incoming.delete(socket);
    if (socket.destroyed || socket.writableEnded) return;
    socket.removeAllListeners('data');
    rejectConnection(
      socket,
      Buffer.concat([encodeFrame(GROUP_FRAME, this.#group), encodeFrame(REFUSED_FRAME, why.slice(0, 1_000))]),
    );
  }

  close(): void {
    this.#over ??= 'this manager has stopped participating in Raft';
    this.setPeers([]);
    for (const socket of this.#incoming) socket.destroy();
  }

  #pinged(socket: Duplex, from: MemberId, says: string): void {
    if (says !== '') this.#hear(socket, from, JSON.parse(says) as LogPosition | null);
    this.#pong(socket);
  }

  /** A manager that asks and does not read the answers is cut. */
  #pong(socket: Duplex): void {
    if (socket.writableLength > SOCKET_BYTES_MAX) socket.destroy();
    else socket.write(PONG);
  }

  /** Takes no word from a manager whose log has lost what it acknowledged, and tells it so. */
  #hear(socket: Duplex, from: MemberId, holding: LogPosition | null | undefined): void {
    const once = holding == null ? null : (this.#options.logPositions?.observe(from, holding) ?? null);
    if (once === null) return;
    socket.write(encodeFrame(FORGOTTEN_FRAME, String(once)));
    throw new BeltError('forbidden', `The log of ${from} ends before entry ${once}, which it had acknowledged`);
  }

  #greet(socket: Duplex, { type, payload }: Frame, from: MemberId): void {
    if (type !== HELLO_FRAME) throw new BeltError('bad_request', 'The connection did not start with a hello message');
    const hello = JSON.parse(payload.toString()) as Partial<Hello>;
    const { self, onOtherGroup } = this.#options;
    const group = this.#group;
    if (hello.from !== from)
      throw new BeltError(
        'forbidden',
        `The hello message from ${String(hello.from)} was sent with the certificate of ${from}`,
      );
    if (hello.to !== self) throw new BeltError('bad_request', `This is ${self}, not ${String(hello.to)}`);
    if (hello.group !== group) onOtherGroup?.(String(hello.group));
    if (hello.group !== group)
      throw new BeltError('bad_request', `This manager belongs to Raft group ${group}, not ${String(hello.group)}`);
    this.#hear(socket, from, hello.holding);
  }
}
