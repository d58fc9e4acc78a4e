/**
 * Remembers the other managers' Raft logs. A manager whose disk was rolled back cannot tell that it lost votes and
 * acknowledgements, so the others detect it and ignore both. Losing this file only weakens the detection.
 */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import * as v from 'valibot';

import type { Clock } from '../../concurrency/clock.ts';
import { isBeltError } from '../../errors.ts';
import { refuseNewerFormat } from '../../files/format-version.ts';
import { readText, writeText } from '../identity/files.ts';
import type { LogPosition } from '../transport/peer-link.ts';

const VERSION = 1;

const Index = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const Known = v.object({ log: v.string(), committed: Index });
type Known = v.InferOutput<typeof Known>;
const MemoryFile = v.object({ epoch: Index, ...Known.entries, others: v.array(v.tuple([v.string(), Known])) });

/** The maximum number of managers remembered. The least recently seen are evicted. */
const MANAGERS_MAX = 64;
/** How long changes are gathered before they are written, ms. */
const WRITE_MS = 2_000;

export class LogMemory {
  /** The ID of this manager's own log. A recreated log has a new ID. */
  readonly log: string;
  /** The last entry that was committed here when the file was written. */
  readonly committed: number;
  readonly #path: string;
  readonly #epoch: number;
  readonly #clock: Clock;
  readonly #others: Map<string, Known>;
  #isWriteDue = false;
  #written = '';

  /** Loads the file in `folder`. Ignores a file that is unreadable or from another epoch. */
  constructor(folder: string, epoch: number, clock: Clock) {
    this.#path = join(folder, 'memory.json');
    this.#epoch = epoch;
    this.#clock = clock;
    const known = read(this.#path);
    const isOurs = known?.epoch === epoch;
    this.log = isOurs ? known.log : randomBytes(8).toString('hex');
    this.committed = isOurs ? known.committed : 0;
    this.#others = new Map(isOurs ? known.others : []);
  }

  /** Records a manager's log position. If the log has shrunk, returns the last entry it certainly had, else null. */
  observe(member: string, { log, last, committed }: LogPosition): number | null {
    const known = this.#others.get(member);
    const previouslyCommitted = known?.log === log ? known.committed : 0;
    if (last < previouslyCommitted) return previouslyCommitted;
    this.#others.delete(member);
    this.#others.set(member, { log, committed: Math.max(previouslyCommitted, committed) });
    for (const oldest of this.#others.keys()) if (this.#others.size > MANAGERS_MAX) this.#others.delete(oldest);
    return null;
  }

  /** Schedules a write. `committed` is called at the time of the write. */
  writeSoon(committed: () => number): void {
    if (this.#isWriteDue) return;
    this.#isWriteDue = true;
    this.#clock.after(WRITE_MS, () => {
      if (this.#isWriteDue) this.write(committed());
    });
  }

  write(committed: number): void {
    this.#isWriteDue = false;
    const text = JSON.stringify({
      version: VERSION,
      epoch: this.#epoch,
      log: this.log,
      committed,
      others: [...this.#others].sort(),
    });
    if (text === this.#written) return;
    try {
      writeText(this.#path, text, { synced: false });
      this.#written = text;
    } catch {
      // A full disk is reported when a write to the Raft log fails.
    }
  }
}

function read(path: string): v.InferOutput<typeof MemoryFile> | null {
  try {
    const value: unknown = JSON.parse(readText(path) ?? 'null');
    refuseNewerFormat(value, VERSION, path);
    return v.parse(MemoryFile, value);
  } catch (error) {
    if (isBeltError(error, 'state_newer')) throw error;
    return null;
  }
}
