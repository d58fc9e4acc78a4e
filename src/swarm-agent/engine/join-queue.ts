/** Queues engines until Docker's leader can accept their joins. Each is answered at its turn, so it need not poll. */
import type { Clock } from '../../concurrency/clock.ts';
import type { RaftGroup } from '../member/group.ts';
import { JoinWindow } from './join-window.ts';

/** How long a report waits in the queue, in ms. Less than the node's call timeout. */
const WAIT_MS = 3_000;

/** The origin of a node's report. */
export interface ReportOrigin {
  /** The source address of the node's agent. */
  readonly from: string | null;
  /** The manager that forwarded the report. Its connection also carries other calls, so the report does not wait. */
  readonly passedOnBy?: string;
}

export interface JoinQueueOptions {
  readonly clock: Clock;
  readonly group: Pick<RaftGroup, 'state'>;
  /** Whether other nodes can reach a node at the address that its engine will advertise. */
  readonly mayJoin: (id: string) => boolean;
}

export class JoinQueue {
  readonly #options: JoinQueueOptions;
  readonly #window = new JoinWindow();
  /** The waiters by node, in arrival order. */
  readonly #waiting = new Map<string, (isAdmitted: boolean) => void>();

  constructor(options: JoinQueueOptions) {
    this.#options = options;
  }

  /** Whether the node's engine, which is in no swarm, may create or join the swarm. Waits for its turn if `waits`. */
  async mayJoin(node: string, waits = true): Promise<boolean> {
    const { group, mayJoin } = this.#options;
    if (!mayJoin(node)) return false;
    return (
      group.state.tables.swarm === null ||
      ((await this.#next(node, waits ? WAIT_MS : 0)) && group.state.tables.nodes.has(node))
    );
  }

  /** Records that the node's engine is in a swarm. */
  joined(node: string): void {
    this.#window.ended(node);
    this.#admit();
  }

  /** Records how long Docker's leader took to commit a change. */
  committed(tookMs: number): void {
    this.#window.committed(tookMs);
    this.#admit();
  }

  /** Waits for a free slot. Returns false if none opens within `ms`. */
  #next(node: string, ms: number): Promise<boolean> {
    this.#waiting.get(node)?.(false);
    // An admitted node that asks again has failed to join. Other nodes go first, and this one retries later.
    const hasFailed = this.#window.ended(node);
    const turn = new Promise<boolean>((resolve) => {
      if (hasFailed) return resolve(false);
      const end = (isAdmitted: boolean): void => {
        cancel();
        this.#waiting.delete(node);
        resolve(isAdmitted);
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
      if (!this.#window.tryAdmit(node, now)) return;
      end(true);
    }
  }
}
