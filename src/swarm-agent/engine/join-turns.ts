/** Engines that wait until Docker's leader can take them: each is told when its turn comes, and need not ask again. */
import type { Clock } from '../../concurrency/clock.ts';
import type { RaftGroup } from '../member/group.ts';
import { JoinWindow } from './join-window.ts';

/** How long a report waits for its turn, ms: less than its node waits for the answer (5 s), agents of 0.2.0 as well. */
const WAIT_MS = 3_000;

/** How a node's report has come. */
export interface Bringing {
  /** The address that the node's agent was seen at. */
  readonly from: string | null;
  /** The manager that passed it on: its connection carries others' calls too, and is not kept waiting. */
  readonly passedOnBy?: string;
}

export interface JoinTurnsOptions {
  readonly clock: Clock;
  readonly group: Pick<RaftGroup, 'state'>;
  /** Whether the others reach a node at the address that its engine will advertise. */
  readonly mayJoin: (id: string) => boolean;
}

export class JoinTurns {
  readonly #options: JoinTurnsOptions;
  readonly #window = new JoinWindow();
  /** By node, who came first first. */
  readonly #waiting = new Map<string, (isIn: boolean) => void>();

  constructor(options: JoinTurnsOptions) {
    this.#options = options;
  }

  /** Whether the engine of that node, which stands in no swarm, may join or form it now, or when its turn comes. */
  async mayJoin(node: string, waits = true): Promise<boolean> {
    const { group, mayJoin } = this.#options;
    if (!mayJoin(node)) return false;
    return (
      group.state.tables.swarm === null ||
      ((await this.#next(node, waits ? WAIT_MS : 0)) && group.state.tables.nodes.has(node))
    );
  }

  /** The engine of that node is in a swarm. */
  joined(node: string): void {
    this.#window.ended(node);
    this.#admit();
  }

  /** Docker's leader took so long to commit a change. */
  committed(tookMs: number): void {
    this.#window.committed(tookMs);
    this.#admit();
  }

  /** False where there was no room within `ms`. */
  #next(node: string, ms: number): Promise<boolean> {
    this.#waiting.get(node)?.(false);
    // One that was told to join and asks again has failed: others go first, and it asks again in a while.
    const hasFailed = this.#window.ended(node);
    const turn = new Promise<boolean>((resolve) => {
      if (hasFailed) return resolve(false);
      const end = (isIn: boolean): void => {
        cancel();
        this.#waiting.delete(node);
        resolve(isIn);
      };
      const cancel = this.#options.clock.after(ms, () => end(false));
      this.#waiting.set(node, end);
    });
    this.#admit();
    return turn;
  }

  #admit(): void {
    const now = this.#options.clock.monotonic();
    for (const [node, end] of this.#waiting) {
      if (!this.#window.admits(node, now)) return;
      end(true);
    }
  }
}
