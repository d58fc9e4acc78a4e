/**
 * Connection limits and timeouts. Both TLS ports share this table, because a limit missing from one can exhaust it.
 * Before the handshake only the address is known, and workers may share one behind NAT. On overflow the oldest
 * handshake is dropped, since a real one takes milliseconds. Afterwards connections count per certificate.
 */
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { BeltError } from '../../errors.ts';
import { formatAddress, parseAddress } from '../../net/addresses.ts';
import { cidr, formatCidr } from '../../net/cidr.ts';
import { watchRecords } from './record-flood.ts';
import type { PeerRole } from './tls-identity.ts';

export interface AdmissionLimits {
  /** The timeout for the ClientHello, and again for the handshake, in ms. Trickling bytes does not extend it. */
  readonly handshakeMs: number;
  /** The maximum time in the queue between those two stages, in ms. The client is not to blame for that wait. */
  readonly queueMs: number;
  /** Concurrent handshakes; the oldest is dropped. One address gets half, so that a burst behind NAT can finish. */
  readonly handshakes: number;
  readonly handshakesPerAddress: number;
  /** Answered handshakes, which hold 90 KB each. Above the limit, the busiest address loses its oldest. */
  readonly answered: number;
  /** The maximum number of established connections. */
  readonly connections: number;
  /** How many of those are reserved for managers and operators. */
  readonly reserved: number;
  /** The limit on connections without a cluster certificate. Above it, the busiest address loses its oldest. */
  readonly unauthenticated: number;
  /** The connection limit per certificate holder, by role. Above it, the holder's oldest connection is closed. */
  readonly perCaller: Readonly<Record<PeerRole, number>>;
}

/** Sized for a cluster of 10,000 nodes and its operators. */
export const ADMISSION: AdmissionLimits = {
  handshakeMs: 10_000,
  queueMs: 60_000,
  handshakes: 8_192,
  handshakesPerAddress: 4_096,
  answered: 512,
  connections: 16_384,
  reserved: 1_024,
  unauthenticated: 512,
  perCaller: { operator: 512, reader: 64, deployer: 64, manager: 64, worker: 16, machine: 4 },
};

const HANDSHAKE_TIMEOUT = 'The TLS handshake timed out';

/** Sockets in arrival order, counted by key. */
class Group {
  readonly #held = new Map<Socket, string>();
  readonly #counts = new Map<string, Set<Socket>>();

  get size(): number {
    return this.#held.size;
  }

  has(socket: Socket): boolean {
    return this.#held.has(socket);
  }

  countOf(key: string): number {
    return this.#counts.get(key)?.size ?? 0;
  }

  add(socket: Socket, key: string): void {
    this.#held.set(socket, key);
    const same = this.#counts.get(key);
    if (same === undefined) this.#counts.set(key, new Set([socket]));
    else same.add(socket);
  }

  /** Returns true if the socket was in the group. */
  delete(socket: Socket): boolean {
    const key = this.#held.get(socket);
    if (key === undefined) return false;
    this.#held.delete(socket);
    const same = this.#counts.get(key);
    same?.delete(socket);
    if (same?.size === 0) this.#counts.delete(key);
    return true;
  }

  oldestOf(key: string): Socket | undefined {
    return this.#counts.get(key)?.values().next().value;
  }

  /** Returns the oldest socket of the key that has the most sockets. */
  oldestOfLargest(): Socket | undefined {
    let largest: Set<Socket> | undefined;
    for (const set of this.#counts.values()) if (largest === undefined || set.size > largest.size) largest = set;
    return largest?.values().next().value;
  }
}

export class Admission {
  readonly #limits: AdmissionLimits;
  /** Logs a connection that is closed without a response. */
  readonly #onDrop: (address: string, error: BeltError) => void;
  readonly #handshakes = new Group();
  /** The handshakes that have left the queue. */
  readonly #answered = new Group();
  /** The timers of pending handshakes. */
  readonly #pending = new Map<Socket, NodeJS.Timeout>();
  readonly #unauthenticated = new Group();
  readonly #callers = new Group();
  #untrusted = 0;

  constructor(limits: AdmissionLimits, onDrop: (address: string, error: BeltError) => void) {
    this.#limits = limits;
    this.#onDrop = onDrop;
  }

  /** The server's socket limit: established connections plus pending handshakes. */
  get socketsMax(): number {
    return this.#limits.connections + this.#limits.handshakes;
  }

  /** A connection was accepted; its handshake begins. */
  onConnection(socket: Socket): void {
    const address = blockOf(socket.remoteAddress ?? '?');
    this.#handshakes.add(socket, address);
    this.#pending.set(socket, this.#dropAfter(socket, this.#limits.handshakeMs, HANDSHAKE_TIMEOUT));
    socket.once('close', () => this.#leaveHandshake(socket));
    const { handshakes, handshakesPerAddress } = this.#limits;
    const surplus =
      this.#handshakes.countOf(address) > handshakesPerAddress
        ? this.#handshakes.oldestOf(address)
        : this.#handshakes.size > handshakes
          ? this.#handshakes.oldestOfLargest()
          : undefined;
    this.#dropSurplus(surplus);
  }

  /** Marks a connection as queued once its ClientHello is complete. */
  queue(socket: Socket): void {
    this.#resetTimeout(socket, this.#limits.queueMs, 'Timed out in the TLS handshake queue');
  }

  /** Starts the handshake of a queued connection. */
  begin(socket: Socket): void {
    this.#resetTimeout(socket, this.#limits.handshakeMs, HANDSHAKE_TIMEOUT);
    this.#answered.add(socket, blockOf(socket.remoteAddress ?? '?'));
    if (this.#answered.size > this.#limits.answered) this.#dropSurplus(this.#answered.oldestOfLargest());
  }

  #dropSurplus(socket: Socket | undefined): void {
    const why = new BeltError('refused', 'Too many concurrent TLS handshakes');
    if (socket !== undefined) this.drop(socket, why);
  }

  #resetTimeout(socket: Socket, ms: number, why: string): void {
    if (!this.isPending(socket)) return;
    clearTimeout(this.#pending.get(socket));
    this.#pending.set(socket, this.#dropAfter(socket, ms, why));
  }

  #dropAfter(socket: Socket, ms: number, why: string): NodeJS.Timeout {
    const drop = (): void => this.drop(socket, new BeltError('timeout', why));
    return setTimeout(drop, ms).unref();
  }

  /** Handles a handshake error from the TLS layer. A connection that this table closed has already been logged. */
  failed(socket: Socket, error: BeltError): void {
    if (this.isPending(socket)) this.#onDrop(socket.remoteAddress ?? '?', error);
    // The TLS layer reports a failed handshake but leaves the socket open.
    socket.destroy();
  }

  /** Closes a connection without a response, and logs the reason. */
  drop(socket: Socket, why: BeltError, address = socket.remoteAddress): void {
    this.#onDrop(blockOf(address ?? '?'), why);
    this.#leaveHandshake(socket);
    socket.destroy();
  }

  /** Marks the socket's handshake as complete. */
  handshakeDone(socket: Socket): void {
    this.#leaveHandshake(socket);
  }

  /** Whether the socket's handshake is still pending. */
  isPending(socket: Socket): boolean {
    return this.#pending.has(socket);
  }

  /** Whether this TLS connection was admitted for a certificate holder. */
  isAdmitted(socket: Socket): boolean {
    return this.#callers.has(socket);
  }

  /** Counts a connection. Throws a retryable `refused` if the role is full. A holder with too many loses its oldest. */
  admit(socket: Socket, role: PeerRole, name: string): void {
    const { connections, reserved, perCaller } = this.#limits;
    const trusted = role === 'operator' || role === 'manager';
    const full = this.#callers.size + this.#unauthenticated.size >= connections;
    if (full || (!trusted && this.#untrusted >= connections - reserved))
      throw new BeltError('refused', 'This agent has reached its connection limit', {
        retryable: true,
        retryAfterMs: 1_000,
      });
    const key = `${role}/${name}`;
    const oldest = this.#callers.countOf(key) >= perCaller[role] ? this.#callers.oldestOf(key) : undefined;
    this.#callers.add(socket, key);
    if (!trusted) {
      this.#untrusted += 1;
      // A socket no longer has an address once the peer has closed it.
      const { remoteAddress } = socket;
      watchRecords(socket, () =>
        this.drop(socket, new BeltError('refused', `${key} sent too many TLS records`), remoteAddress),
      );
    }
    socket.once('close', () => {
      if (this.#callers.delete(socket) && !trusted) this.#untrusted -= 1;
    });
    if (oldest === undefined) return;
    this.#onDrop(oldest.remoteAddress ?? '?', new BeltError('refused', `${key} has too many open connections`));
    oldest.destroy();
    if (this.#callers.delete(oldest) && !trusted) this.#untrusted -= 1;
  }

  /** Counts a connection without a cluster certificate: a joining machine, or a caller that is sent a rejection. */
  admitUnauthenticated(socket: Socket): void {
    const address = blockOf(socket.remoteAddress ?? '?');
    this.#unauthenticated.add(socket, address);
    socket.once('close', () => this.#unauthenticated.delete(socket));
    if (this.#unauthenticated.size <= this.#limits.unauthenticated) return;
    const oldest = this.#unauthenticated.oldestOfLargest();
    if (oldest === undefined) return;
    this.#onDrop(oldest.remoteAddress ?? '?', new BeltError('refused', 'Too many callers without a certificate'));
    this.#unauthenticated.delete(oldest);
    oldest.destroy();
  }

  #leaveHandshake(socket: Socket): void {
    clearTimeout(this.#pending.get(socket));
    this.#pending.delete(socket);
    this.#handshakes.delete(socket);
    this.#answered.delete(socket);
  }
}

/** How long a rejected caller may take to close its side of the connection, in ms. */
const REFUSAL_GRACE_MS = 1_000;

/** Sends `bytes` and closes. Destroys the socket after a grace period, so a refused caller cannot hold a slot. */
export function rejectConnection(socket: Duplex, bytes: Uint8Array | string, graceMs: number = REFUSAL_GRACE_MS): void {
  const timer = setTimeout(() => socket.destroy(), graceMs).unref();
  socket.once('close', () => clearTimeout(timer));
  socket.on('error', () => socket.destroy());
  socket.resume();
  socket.end(bytes);
}

/** One customer's block: an IPv4 address, or an IPv6 address's /64 (RFC 6177). Other text is returned unchanged. */
export function blockOf(address: string): string {
  const ip = parseAddress(address.replace(/^::ffff:(?=\d+\.)|%.*$/g, ''));
  if (ip === null) return address;
  return ip.family === 4 ? formatAddress(ip) : formatCidr(cidr(ip, 64));
}
