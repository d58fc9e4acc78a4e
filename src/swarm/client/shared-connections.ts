/**
 * Shares the connections to managers between the steps of a command. Each step opens its own `Swarm`, and would
 * otherwise spend two round trips on a handshake.
 */
import type { CallClient } from '../../swarm-agent/rpc/client.ts';
import type { CertificateIdentity } from './verify-agent.ts';

export interface Peer {
  readonly client: CallClient;
  readonly identity: CertificateIdentity;
}

export interface DialTimeouts {
  readonly connectMs: number;
  readonly handshakeMs: number;
}

/** A step's use of a connection, which may still be opening. */
export interface ConnectionUse {
  readonly peer: Promise<Peer>;
  /** The timeouts of the other step that has opened it, for an endpoint that may have had other requirements. */
  readonly reusedFrom?: DialTimeouts;
  release(): void;
}

/** A machine that loses power closes no connection, so one that has been silent for this long gets no new user, ms. */
export const FRESH_MS = 10_000;

class SharedConnection {
  readonly peer: Promise<Peer>;
  readonly timeouts: DialTimeouts;
  readonly #dialing = new AbortController();
  #open: Peer | null = null;
  #isOffered = true;
  #users = 0;
  #idleTimer: NodeJS.Timeout | undefined;

  constructor(dial: (signal: AbortSignal) => Promise<Peer>, timeouts: DialTimeouts, onEnd: () => void) {
    this.timeouts = timeouts;
    this.peer = dial(this.#dialing.signal);
    this.peer.then((peer) => {
      this.#open = peer;
      peer.client.onClose(onEnd);
      // The role of any other machine may change, and with it its certificate.
      if (peer.identity.role !== 'manager') this.withdraw();
      else if (this.#dialing.signal.aborted) this.close();
    }, onEnd);
  }

  get isUsable(): boolean {
    return this.#isOffered && (this.#open?.client.silentMs ?? 0) < FRESH_MS;
  }

  use(): () => void {
    clearTimeout(this.#idleTimer);
    this.#users += 1;
    return () => {
      this.#users -= 1;
      if (this.#users > 0) return;
      if (this.#isOffered) this.#idleTimer = setTimeout(() => this.close(), FRESH_MS).unref();
      else this.close();
    };
  }

  /** An answer keeps it usable. */
  ping(): void {
    if (this.#open === null || !this.isUsable) return;
    const release = this.use();
    this.#open.client.call('node.health', {}, { timeoutMs: FRESH_MS / 2 }).then(release, release);
  }

  /** The last user closes it. */
  withdraw(): void {
    this.#isOffered = false;
    if (this.#users === 0) this.close();
  }

  close(): void {
    this.#isOffered = false;
    clearTimeout(this.#idleTimer);
    if (this.#open === null) this.#dialing.abort();
    else this.#open.client.close();
  }
}

export class SharedConnections {
  readonly #byKey = new Map<string, SharedConnection>();

  has(key: string): boolean {
    return this.#byKey.get(key)?.isUsable === true;
  }

  /** Uses the connection of that key, or opens it with `dial`. */
  use(key: string, dial: (signal: AbortSignal) => Promise<Peer>, timeouts: DialTimeouts): ConnectionUse {
    const known = this.#byKey.get(key);
    if (known?.isUsable) return { peer: known.peer, reusedFrom: known.timeouts, release: known.use() };

    known?.withdraw();
    const fresh: SharedConnection = new SharedConnection(dial, timeouts, () => {
      if (this.#byKey.get(key) === fresh) this.#byKey.delete(key);
    });
    this.#byKey.set(key, fresh);
    return { peer: fresh.peer, release: fresh.use() };
  }

  /** Keeps the connections usable during long local work, such as a build. */
  keepOpen(): Disposable {
    const timer = setInterval(() => {
      for (const connection of this.#byKey.values()) connection.ping();
    }, FRESH_MS / 2).unref();
    return { [Symbol.dispose]: () => clearInterval(timer) };
  }

  /** Closes the idle connections, and the others after their current use. */
  clear(): void {
    for (const connection of [...this.#byKey.values()]) connection.withdraw();
    this.#byKey.clear();
  }
}
