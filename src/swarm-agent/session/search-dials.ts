/**
 * The dials of a worker that searches for the leader. A hung agent accepts connections, and looks like a busy one until
 * the handshake times out. The search therefore moves on early, while the dial continues for its next round.
 */
import type { Clock } from '../../concurrency/clock.ts';
import type { ManagerAddress } from '../../schemas/shapes.ts';
import type { CallClient } from '../rpc/client.ts';

export interface SearchDialsOptions {
  readonly clock: Clock;
  readonly dial: (manager: ManagerAddress, signal: AbortSignal) => Promise<CallClient>;
  /** Called if a dial fails after the search has moved on. */
  readonly onLateFailure: (error: unknown) => void;
}

interface Dial {
  readonly client: Promise<CallClient>;
  readonly aborter: AbortController;
}

export class SearchDials {
  readonly #options: SearchDialsOptions;
  /** The dials that the search has moved on from, by manager. */
  readonly #slow = new Map<string, Dial>();
  #awaited: Dial | null = null;

  constructor(options: SearchDialsOptions) {
    this.#options = options;
  }

  /** Starts or resumes the dial. Returns null if it is still in progress after `waitMs`, and rejects if it fails. */
  async connect(manager: ManagerAddress, waitMs: number): Promise<CallClient | null> {
    const key = `${manager.id} ${manager.address}`;
    const dial = this.#slow.get(key) ?? this.#start(key, manager);
    this.#slow.delete(key);
    this.#awaited = dial;

    const timeout = Promise.withResolvers<null>();
    const cancelTimer = this.#options.clock.after(waitMs, () => timeout.resolve(null));
    try {
      const client = await Promise.race([dial.client, timeout.promise]);
      if (client === null) this.#slow.set(key, dial);
      return client;
    } finally {
      cancelTimer();
      this.#awaited = null;
    }
  }

  /** Ends the dials that the search has moved on from, and closes their connections. */
  cancelSlow(): void {
    for (const { client, aborter } of this.#slow.values()) {
      aborter.abort();
      client.then(
        (open) => open.close(),
        () => undefined,
      );
    }
    this.#slow.clear();
  }

  cancelAll(): void {
    this.#awaited?.aborter.abort();
    this.cancelSlow();
  }

  #start(key: string, manager: ManagerAddress): Dial {
    const aborter = new AbortController();
    const dial = { client: this.#options.dial(manager, aborter.signal), aborter };
    dial.client.catch((error: unknown) => {
      if (this.#slow.get(key) !== dial) return;
      this.#slow.delete(key);
      this.#options.onLateFailure(error);
    });
    return dial;
  }
}
