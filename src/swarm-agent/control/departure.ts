/** Checks that the other managers can commit a manager's removal from Raft, and waits until they have. */
import { BeltError, cmd } from '../../errors.ts';
import { pause, type Clock } from '../../concurrency/clock.ts';
import type { NodeRecord } from '../store/records.ts';
import { managerRows, majorityOf, type Sight } from './view.ts';

export interface DepartureOptions {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly view: () => Sight;
  /** Wakes the reconciler, which removes Raft members. */
  readonly wake: () => void;
}

/** How long a newly elected leader may take to hear from the other managers, and the poll interval, in ms. */
const CONTACT_WAIT = { forMs: 2_000, everyMs: 50 } as const;

export class Departure {
  readonly #options: DepartureOptions;
  /** The managers that have passed the check, and whose new role may not be recorded yet. */
  readonly #leaving = new Set<{ readonly id: string }>();

  constructor(options: DepartureOptions) {
    this.#options = options;
  }

  /**
   * Throws `refused`, even with force, if the remaining managers would lack the quorum to commit the removal. Other
   * checks count the node as removed until the result is disposed.
   */
  async requireQuorumWithout(node: NodeRecord): Promise<Disposable> {
    const { clock, signal } = this.#options;
    const end = clock.monotonic() + CONTACT_WAIT.forMs;
    for (;;) {
      const error = this.#quorumErrorWithout(node);
      if (error === null) return this.#reserve(node);
      if (clock.monotonic() >= end || signal.aborted) throw error;
      await pause(clock, CONTACT_WAIT.everyMs, signal);
    }
  }

  #reserve({ id }: NodeRecord): Disposable {
    const entry = { id };
    this.#leaving.add(entry);
    return { [Symbol.dispose]: () => void this.#leaving.delete(entry) };
  }

  #quorumErrorWithout(node: NodeRecord): BeltError | null {
    const view = this.#options.view();
    const { nodes } = view.state.tables;
    // A manager that is already leaving counts as removed, so consecutive demotions are checked together.
    const stays = (id: string): boolean =>
      nodes.get(id)?.role === 'manager' && !this.#leaving.values().some((one) => one.id === id);
    const voters = managerRows(view).filter(({ id, voter }) => voter && (id === node.id || stays(id)));
    const left = voters.filter(({ id }) => id !== node.id);
    if (left.length === voters.length) return null;
    if (left.length === 0)
      return new BeltError('refused', `${node.name} is the only manager`, {
        machine: node.name,
        hint: 'Promote another node first with belt swarm promote.',
      });
    const unreachable = left.filter(({ status }) => status === 'unreachable').map(({ name }) => name);
    const [reachable, needed] = [left.length - unreachable.length, majorityOf(left.length)];
    if (reachable >= needed) return null;
    return new BeltError(
      'refused',
      `The managers would lose quorum without ${node.name}: ${reachable} of ${left.length} reachable, ${needed} required`,
      { machine: node.name, hint: cmd`belt start ${unreachable}` },
    );
  }

  /** Resolves when the node is no longer a Raft member. Rejects with `timeout`. */
  async awaitRemoval(id: string, deadline: number): Promise<void> {
    const { clock, signal, view, wake } = this.#options;
    while (view().raft.membership.members.some((member) => member.id === id)) {
      if (clock.monotonic() > deadline || signal.aborted)
        throw new BeltError('timeout', 'Timed out waiting for the managers to commit the removal', {
          hint: { rerun: true },
        });
      wake();
      await pause(clock, 50, signal);
    }
  }
}
