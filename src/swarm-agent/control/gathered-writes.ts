import { randomUUID } from 'node:crypto';

import type { Clock } from '../../concurrency/clock.ts';
import { isBeltError } from '../../errors.ts';
import type { RaftGroup } from '../member/group.ts';
import type { Change } from '../store/commands.ts';

/** The minimum delay between the end of one write and the next, in ms. */
const REST_MS = 100;
/** The maximum batch size. Further changes are written individually. */
const TOGETHER = 256;

interface Gathered {
  readonly changes: Change[];
  /** False if one change was rejected. Each is then written individually, so that the others do not fail. */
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

  /** Resolves when the change is applied. Rejects as an individual write would. */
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
