import { randomUUID } from 'node:crypto';

import type { Clock } from '../../concurrency/clock.ts';
import { isBeltError } from '../../errors.ts';
import type { RaftGroup } from '../member/group.ts';
import type { Change } from '../store/commands.ts';

/** Least time between the end of a write and the next, ms. */
const REST_MS = 100;
/** Changes that are written together, at most; what comes beyond is written by itself. */
const TOGETHER = 256;

interface Gathered {
  readonly changes: Change[];
  /** False where one of the changes was refused, which no other shall pay for. */
  readonly written: Promise<boolean>;
}

/** Batches small changes from thousands of nodes into one write, because a write costs the same whatever its size. */
export class GatheredWrites {
  readonly #group: Pick<RaftGroup, 'write'>;
  readonly #clock: Clock;
  #next: Gathered | null = null;
  #rested: Promise<void> = Promise.resolve();

  constructor(group: Pick<RaftGroup, 'write'>, clock: Clock) {
    this.#group = group;
    this.#clock = clock;
  }

  /** Resolves when the change is in the state. Rejects as a write by itself would. */
  async write(change: Change): Promise<void> {
    this.#next ??= this.#gather();
    const gathered = this.#next;
    const hasRoom = gathered.changes.length < TOGETHER;
    if (hasRoom) gathered.changes.push(change);
    if (!hasRoom || !(await gathered.written)) await this.#write(change);
  }

  #gather(): Gathered {
    const changes: Change[] = [];
    const written = this.#rested.then(async () => {
      this.#next = null;
      try {
        await this.#write(changes.length === 1 && changes[0] ? changes[0] : { type: 'all', changes });
        return true;
      } catch (error) {
        if (changes.length === 1 || !isBeltError(error) || error.retryable) throw error;
        return false;
      }
    });
    const rest = (): Promise<void> => new Promise((resolve) => void this.#clock.after(REST_MS, resolve));
    this.#rested = written.then(rest, rest);
    return { changes, written };
  }

  #write(change: Change): Promise<unknown> {
    return this.#group.write(randomUUID(), change);
  }
}
