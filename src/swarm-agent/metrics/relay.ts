/**
 * A manager's side of the metrics relay. Firewalls admit only operators to a worker's agent, so a reader inside the
 * cluster gets a worker's metrics through a manager.
 *
 * The collectors in `metrics/` are loaded at the first scrape. They read `/proc` and the cgroup files, and ask the
 * engine only for its list of tasks. A follower answers for Docker's Swarm state, so that the leader never parses those
 * lists.
 *
 * A reader inside the cluster cannot reach a worker's port, so it asks the leader. The leader sends a request down the
 * worker's session, and passes the compressed answer on without reading it. Without a leader there is no session. A
 * worker that was asked in the last ten minutes then pushes its metrics to a manager, for as long as a reader keeps
 * asking there.
 */
import type { Clock } from '../../concurrency/clock.ts';
import { Waiters } from '../../concurrency/waiters.ts';

/** How long a worker may take to answer, a report counts as current, and a request keeps a worker reporting. */
export const RELAY_MS = { answer: 4_000, current: 30_000, wanted: 600_000 } as const;

interface Worker {
  readonly waiters: Waiters;
  askedAt: number;
  report: { readonly packed: string; readonly wasRequested: boolean; readonly at: number } | null;
}

export class MetricsRelay {
  readonly #clock: Clock;
  /** By node ID. Only workers that a reader has asked for have an entry. */
  readonly #workers = new Map<string, Worker>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns a worker's metrics, or null. `ask` requests them over its session, and is false if it has none here. */
  async read(id: string, ask: () => boolean): Promise<string | null> {
    const worker = this.#workers.get(id) ?? this.#add(id);
    const now = this.#clock.monotonic();
    worker.askedAt = now;
    if (ask()) await worker.waiters.wait(RELAY_MS.answer);
    const { report } = worker;
    // An answer to an earlier request must not make a worker that has died since look alive.
    const isCurrent = report !== null && report.at >= (report.wasRequested ? now : now - RELAY_MS.current);
    return isCurrent ? report.packed : null;
  }

  /** Stores a worker's report. Returns whether a reader has recently asked for it. */
  receive(id: string, packed: string, wasRequested: boolean): boolean {
    const worker = this.#workers.get(id);
    if (worker === undefined) return false;
    worker.report = { packed, wasRequested, at: this.#clock.monotonic() };
    worker.waiters.wake();
    return true;
  }

  #add(id: string): Worker {
    const worker: Worker = { waiters: new Waiters(this.#clock), askedAt: 0, report: null };
    const expire = (): void => {
      if (this.#clock.monotonic() - worker.askedAt >= RELAY_MS.wanted) this.#workers.delete(id);
      else this.#clock.after(RELAY_MS.wanted, expire);
    };
    this.#clock.after(RELAY_MS.wanted, expire);
    this.#workers.set(id, worker);
    return worker;
  }
}
