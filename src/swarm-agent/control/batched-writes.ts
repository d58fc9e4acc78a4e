import { randomUUID } from 'node:crypto';

import type { Clock } from '../../concurrency/clock.ts';
import { isBeltError } from '../../errors.ts';
import type { RaftGroup } from '../member/group.ts';
import type { Change } from '../store/commands.ts';

/** The minimum delay between the end of one write and the next, in ms. */
const WRITE_GAP_MS = 100;
/** The maximum batch size. Further changes are written individually. */
const BATCH_MAX = 256;

interface Batch {
  readonly changes: Change[];
  /** False if one change was rejected. Each is then written individually, so that the others do not fail. */
  readonly written: Promise<boolean>;
}

/** Batches small changes from thousands of nodes into one write, because a write costs the same whatever its size. */
export class BatchedWrites {
  readonly #group: Pick<RaftGroup, 'write'>;
  readonly #clock: Clock;
  #next: Batch | null = null;
  #gapElapsed: Promise<void> = Promise.resolve();

  constructor(group: Pick<RaftGroup, 'write'>, clock: Clock) {
    this.#group = group;
    this.#clock = clock;
  }

  /** Resolves when the change is applied. Rejects as an individual write would. */
  async write(change: Change): Promise<void> {
    this.#next ??= this.#gather();
    const batch = this.#next;
    const hasRoom = batch.changes.length < BATCH_MAX;
    if (hasRoom) batch.changes.push(change);
    if (!hasRoom || !(await batch.written)) await this.#write(change);
  }

  #gather(): Batch {
    const changes: Change[] = [];
    const written = this.#gapElapsed.then(async () => {
      this.#next = null;
      try {
        await this.#write(changes.length === 1 && changes[0] ? changes[0] : { type: 'all', changes });
        return true;
      } catch (error) {
        if (changes.length === 1 || !isBeltError(error) || error.retryable) throw error;
        return false;
      }
    });
    const pause = (): Promise<void> => new Promise((resolve) => void this.#clock.after(WRITE_GAP_MS, resolve));
    this.#gapElapsed = written.then(pause, pause);
    return { changes, written };
  }

  #write(change: Change): Promise<unknown> {
    return this.#group.write(randomUUID(), change);
  }
}
