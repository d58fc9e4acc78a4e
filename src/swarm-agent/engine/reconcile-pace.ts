/** Decides when the leader next compares belt's nodes with Docker's. Listing a large swarm is expensive. */
import type { Clock } from '../../concurrency/clock.ts';

/** A pass is followed by a pause of this many times its duration. */
const PAUSE_FACTOR = { usual: 20, promoting: 1 } as const;
/** How long a promotion is watched closely, ms. One that is stuck must not keep the leader busy. */
const PROMOTION_MS = 10_000;
/** After a slower pass, changes wait for the pause to end, so that a large swarm applies them in batches, ms. */
const SLOW_PASS_MS = 500;
/** With up to this many nodes, a slow pass means a busy manager. A new node must not stay drained for the pause. */
const SMALL_SWARM_MAX = 50;

export class ReconcilePace {
  readonly #clock: Pick<Clock, 'monotonic'>;
  #dueAt = 0;
  #startedAt = 0;
  #isBatching = false;
  #hasChange = false;
  #promotions = { count: 0, until: 0 };

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock;
  }

  get isDue(): boolean {
    return (this.#hasChange && !this.#isBatching) || this.#clock.monotonic() >= this.#dueAt;
  }

  /** Docker promotes one node at a time, and no event reports that the next one can start. */
  get isPromoting(): boolean {
    return this.#promotions.count > 0 && this.#clock.monotonic() < this.#promotions.until;
  }

  endPause(): void {
    this.#dueAt = 0;
  }

  /** Requests another pass, because one that is in progress may have missed the change. */
  nodeChanged(): void {
    this.#hasChange = true;
  }

  setPendingPromotions(count: number): void {
    if (count !== this.#promotions.count) this.#promotions = { count, until: this.#clock.monotonic() + PROMOTION_MS };
  }

  startPass(): void {
    this.#hasChange = false;
    this.#startedAt = this.#clock.monotonic();
  }

  endPass(maxPauseMs: number, nodeCount: number): void {
    const now = this.#clock.monotonic();
    const factor = this.isPromoting ? PAUSE_FACTOR.promoting : PAUSE_FACTOR.usual;
    const passMs = now - this.#startedAt;
    this.#isBatching = passMs >= SLOW_PASS_MS && nodeCount > SMALL_SWARM_MAX;
    this.#dueAt = now + Math.min(maxPauseMs, factor * passMs);
  }
}
