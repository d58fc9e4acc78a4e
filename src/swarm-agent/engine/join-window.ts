/** Limits concurrent Swarm joins to what the leader can commit, one at a time, before Docker times out. Pure. */

/** The time budget of a join in ms (Docker times out after 20 s), and the maximum number of commits per join. */
const JOIN = { ms: 10_000, commits: 4 } as const;
/** The number of concurrent joins before any commit has been measured, and the minimum. */
const JOINS = { first: 16, min: 4 } as const;
/** How many commit times are sampled. The fastest is used, because the others were queued behind joins. */
const RECENT = 8;
/** The time after which an unfinished join loses its slot, in ms. It equals the node's timeout for its engine. */
const LOST_MS = 60_000;

/** Returns how many engines may join concurrently if one commit takes `commitMs`. */
export function windowFor(commitMs: number): number {
  return Math.max(JOINS.min, Math.floor(JOIN.ms / (JOIN.commits * commitMs)));
}

export class JoinWindow {
  /** When each node's engine started to join, in monotonic ms. */
  readonly #joining = new Map<string, number>();
  /** The durations of recent commits, in ms. */
  #recent: readonly number[] = [];
  #size: number = JOINS.first;

  /** Reserves a slot for a node whose engine is in no swarm. Returns false if no slot is free. */
  tryAdmit(node: string, now: number): boolean {
    for (const [id, since] of this.#joining) if (now - since > LOST_MS) this.#joining.delete(id);
    if (this.#joining.size >= this.#size) return false;
    this.#joining.set(node, now);
    return true;
  }

  /** Releases a node's slot after its join succeeded or failed. Returns false if the node had no slot. */
  ended(node: string): boolean {
    return this.#joining.delete(node);
  }

  /** Records how long Docker's leader took to commit a change. */
  committed(tookMs: number): void {
    this.#recent = [...this.#recent, tookMs].slice(-RECENT);
    this.#size = windowFor(Math.min(...this.#recent));
  }
}
