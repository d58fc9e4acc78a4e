/**
 * Idle connections from a worker to the managers that do not lead. In a large cluster, TLS handshakes are most of the
 * cost of a failover, so workers make them in advance and slowly. The connections are ordinary ones: a manager
 * authenticates and counts them, and closes them when a certificate expires or is revoked.
 *
 * Workers spread their new sessions over up to 4 s, and a manager answers 50 of them per turn of its event loop.
 * Otherwise the new leader would miss its Raft heartbeats and lose the next election.
 *
 * The election and writes come first. These workers wait up to 0.75 s before their first attempt, and a manager without
 * a leader holds a request for as long before it refuses. While a write is pending, a manager answers only 5 per turn.
 * A worker waits 3 ms per node for that answer, because giving up would cost another handshake.
 *
 * All workers together open at most about 100 standby connections a second, and wait while the cluster grows. With
 * 5,000 workers and five managers, all connections are open about ten minutes after the last join. A failover before
 * then needs the missing handshakes. Every manager of such a cluster holds a connection per worker, and needs about as
 * much memory as the leader.
 */
import type { Clock, Random } from '../../concurrency/clock.ts';
import type { ManagerAddress } from '../../schemas/shapes.ts';
import type { CallClient } from '../rpc/client.ts';

export const STANDBY = {
  /** Smaller clusters reconnect within a few seconds anyway. Workers learn the size at each power of two. */
  nodesMin: 512,
  /** The mean pause between two dials, per node of the cluster: all workers together make 100 handshakes a second. */
  pausePerNodeMs: 10,
  /** No connection is opened while the cluster grows by more than this factor in one pause. Joins come first. */
  growthMax: 1.01,
  /** Extra pause after growth, per node. Workers only hear when the cluster has doubled, which a bulk join does sooner. */
  settlePerNodeMs: 30,
} as const;

export interface StandbyOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** The managers other than the leader. Null while the worker has no session. */
  readonly followers: () => readonly ManagerAddress[] | null;
  readonly nodes: () => number;
  readonly dial: (manager: ManagerAddress, signal: AbortSignal) => Promise<CallClient>;
}

const keyOf = ({ id, address }: ManagerAddress): string => `${id} ${address}`;

export class StandbyConnections {
  readonly #options: StandbyOptions;
  readonly #open = new Map<string, CallClient>();
  readonly #watched = new WeakSet<CallClient>();
  /** Cancels the pause or the dial in progress. Null if there is neither. */
  #cancel: (() => void) | null = null;
  #isStopped = false;
  /** The number of nodes when the last pause began. */
  #nodes = 0;

  constructor(options: StandbyOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#open.size;
  }

  /** Removes and returns the connection to a manager. */
  take(manager: ManagerAddress): CallClient | undefined {
    const client = this.#open.get(keyOf(manager));
    this.#open.delete(keyOf(manager));
    return client;
  }

  /** Keeps a connection until it closes or is taken. */
  keep(manager: ManagerAddress, client: CallClient): void {
    const key = keyOf(manager);
    if (this.#isStopped || this.#open.has(key) || !client.open) {
      client.close();
      return;
    }
    this.#open.set(key, client);
    if (this.#watched.has(client)) return;
    this.#watched.add(client);
    client.onClose(() => {
      if (this.#open.get(key) === client) this.#open.delete(key);
      this.maintain();
    });
  }

  /** Closes the connections to former managers, and schedules a dial if one is missing. Call after any change. */
  maintain(): void {
    const { clock, random, nodes } = this.#options;
    if (this.#isStopped || (this.#open.size === 0 && nodes() < STANDBY.nodesMin)) return;
    if (this.#pruneAndFindMissing().length === 0 || this.#cancel !== null) return;
    const before = nodes();
    const settleMs = before > this.#nodes * STANDBY.growthMax ? STANDBY.settlePerNodeMs : 0;
    this.#nodes = before;
    this.#cancel = clock.after(before * (settleMs + 2 * random() * STANDBY.pausePerNodeMs), () => {
      const dialing = new AbortController();
      this.#cancel = () => dialing.abort();
      const missing = nodes() > before * STANDBY.growthMax ? [] : this.#pruneAndFindMissing();
      void this.#dial(missing[Math.floor(random() * missing.length)], dialing.signal).then(() => {
        if (dialing.signal.aborted) return;
        this.#cancel = null;
        this.maintain();
      });
    });
  }

  /** Closes the connections that `isWanted` rejects, or all of them. They are opened again over time. */
  close(isWanted: (client: CallClient) => boolean = () => false): void {
    for (const client of [...this.#open.values()]) if (!isWanted(client)) client.close();
  }

  /** Closes all connections and abandons a dial, because they present the previous certificate. */
  renew(): void {
    this.#cancel?.();
    this.#cancel = null;
    this.close();
    this.maintain();
  }

  stop(): void {
    this.#isStopped = true;
    this.renew();
  }

  #pruneAndFindMissing(): ManagerAddress[] {
    const { followers, nodes } = this.#options;
    const wanted = nodes() < STANDBY.nodesMin ? [] : followers();
    if (wanted === null) return [];
    const keys = new Set(wanted.map(keyOf));
    for (const [key, client] of this.#open)
      if (!keys.has(key)) {
        this.#open.delete(key);
        client.close();
      }
    return wanted.filter((manager) => !this.#open.has(keyOf(manager)));
  }

  /** A manager that is down is tried again after the next pause. */
  async #dial(manager: ManagerAddress | undefined, signal: AbortSignal): Promise<void> {
    if (manager === undefined) return;
    const client = await this.#options.dial(manager, signal).catch(() => null);
    if (client !== null && signal.aborted) client.close();
    else if (client !== null) this.keep(manager, client);
  }
}
