/**
 * Docker's list of nodes as the leader last saw it: looked at in turn, and at once for a report that names a node it
 * does not show.
 */
import type { Clock } from '../../concurrency/clock.ts';
import type { Engine, EngineNode } from './engine.ts';
import { nameless } from './reconcile.ts';
import { BeltError } from '../../errors.ts';

/** How long a report waits for a look, ms. */
const GLANCE_MS = 3_000;
/** A join that takes longer than this has died, ms. */
const ABANDONED_MS = 60_000;

/**
 * Whether the list comes from a manager that forced a new cluster before it had received the whole log. Such a list
 * lacks nodes that were never removed, so no engine may be told to leave because of it.
 */
export const isIncomplete = (nodes: readonly EngineNode[]): boolean =>
  !nodes.some(({ role, reachability }) => role === 'manager' && reachability !== null);

export class EngineList {
  readonly #engine: Engine;
  readonly #clock: Clock;
  #nodes: readonly EngineNode[] = [];
  #isLost = false;
  /** The look that runs for reports, and the one after it for those that came meanwhile. */
  #glance: Promise<void> = Promise.resolve();
  #nextGlance: Promise<void> | null = null;
  /** When each nameless node was seen first, monotonic ms. */
  #nameless: ReadonlyMap<string, number> = new Map();

  constructor(engine: Engine, clock: Clock) {
    this.#engine = engine;
    this.#clock = clock;
  }

  /** As last seen; empty when it cannot be seen. */
  get nodes(): readonly EngineNode[] {
    return this.#nodes;
  }

  /** Rejects as the engine does, and for an incomplete list. */
  async look(signal: AbortSignal): Promise<readonly EngineNode[]> {
    const nodes = await this.#engine.nodes(signal);
    if (isIncomplete(nodes)) throw new BeltError('engine', 'its copy is incomplete, and lists no active manager');
    this.#nodes = nodes;
    this.#isLost = false;
    return this.#nodes;
  }

  /**
   * It cannot be seen now, and no node is sent to managers that may be gone: a join that fails throws away what the
   * joiner's disk holds of a swarm.
   */
  lost(): void {
    this.#nodes = [];
    this.#isLost = true;
  }

  /** Whether the last look failed; before the first there is nothing to say against a manager. */
  get isLost(): boolean {
    return this.#isLost;
  }

  /** Whether it can be seen now. */
  isSeen(): Promise<boolean> {
    return this.look(AbortSignal.timeout(GLANCE_MS)).then(
      () => true,
      () => false,
    );
  }

  /**
   * Whether Docker's managers do without the node, as far as can be seen now. One that comes back after a rebuild is in
   * their Raft again within half a minute, if its agent is late: with one of two gone at once, none would lead.
   */
  async isOut(id: string | null): Promise<boolean> {
    return (await this.isSeen()) && this.#nodes.find((node) => node.id === id)?.reachability == null;
  }

  /**
   * Whether Docker lists the node, by a look of now where the last does not show it. Many that join at once share one.
   */
  async shows(id: string): Promise<boolean> {
    const known = (): boolean => this.#nodes.some((node) => node.id === id);
    if (known()) return true;
    this.#nextGlance ??= this.#glance.then(() => {
      this.#nextGlance = null;
      this.#glance = this.look(AbortSignal.timeout(GLANCE_MS)).then(
        () => undefined,
        () => undefined,
      );
      return this.#glance;
    });
    await this.#nextGlance;
    return known();
  }

  /** Nameless nodes that this leader has seen for longer than a join can take. */
  abandoned(): Set<string> {
    const now = this.#clock.monotonic();
    this.#nameless = new Map(this.#nodes.filter(nameless).map(({ id }) => [id, this.#nameless.get(id) ?? now]));
    return new Set([...this.#nameless].filter(([, since]) => now - since > ABANDONED_MS).map(([id]) => id));
  }
}
