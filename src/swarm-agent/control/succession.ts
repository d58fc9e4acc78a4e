/**
 * Ends workers' sessions once the next leader is known. Ending them earlier would waste handshakes on managers that do
 * not lead, or all of them if this manager is reelected.
 */
import { pause, type Clock } from '../../concurrency/clock.ts';
import type { RunningGroup } from '../member/running-group.ts';
import type { ManagerAddress } from '../../schemas/shapes.ts';
import type { Sessions } from '../session/sessions.ts';
import { managerAddresses } from './view.ts';

/** How long to wait until the next leader is known, in ms: after an election, and after a leadership transfer. */
const SUCCESSOR_WAIT_MS = { elected: 3000, transferred: 500 } as const;
const POLL_MS = 10;
/** Extra election timeout per node, ms: an election moves every worker. 2 s for 5,000, whose handshakes take 20 s. */
const ELECTION_MS_PER_NODE = 0.4;

export interface SuccessionOptions {
  readonly clock: Clock;
  readonly group: RunningGroup;
  readonly sessions: Sessions;
}

export class Succession {
  readonly #options: SuccessionOptions;
  #leading = false;
  /** When this manager was last seen to lead, monotonic ms. */
  #ledAt = 0;

  constructor(options: SuccessionOptions) {
    this.#options = options;
  }

  /** Handles a possible leader change. Returns whether this manager is the leader. */
  checkLeadership(): boolean {
    const { clock, group, sessions } = this.#options;
    const { role } = group.status();
    const leading = role === 'leader';
    const nodes = group.state.tables.nodes.size;
    if (leading && !this.#leading) sessions.lead(nodes);
    this.#leading = leading;
    if (leading) this.#ledAt = clock.monotonic();
    group.spare(nodes * ELECTION_MS_PER_NODE);
    if (leading || sessions.count === 0) return leading;
    const next = this.#next();
    // A failed member never learns who the next leader is.
    const leftMs = role === 'failed' ? 0 : this.#ledAt + SUCCESSOR_WAIT_MS.elected - clock.monotonic();
    if (next === null && leftMs > 0) clock.after(leftMs, () => this.checkLeadership());
    else void sessions.dismiss(next);
    return false;
  }

  /** Transfers leadership before this manager stops, so that its workers can be redirected to the new leader. */
  async leave(): Promise<void> {
    const { clock, group, sessions } = this.#options;
    const end = clock.monotonic() + SUCCESSOR_WAIT_MS.transferred;
    if (sessions.count > 0 && group.status().role === 'leader') await group.transfer(null).catch(() => undefined);
    while (sessions.count > 0 && this.#next() === null && clock.monotonic() < end)
      await pause(clock, POLL_MS, new AbortController().signal);
    await sessions.dismiss(this.#next());
  }

  /** Returns the leader that succeeded this manager, if known. */
  #next(): ManagerAddress | null {
    const { group } = this.#options;
    const status = group.status();
    const leader = status.leader === group.id ? null : status.leader;
    return managerAddresses(group.state, status).find(({ id }) => id === leader) ?? null;
  }
}
