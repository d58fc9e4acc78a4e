/** Rate-limits log lines about refused connections to one a minute per reason and address, plus one for overflow. */
import type { Clock } from '../../concurrency/clock.ts';
import type { BeltError } from '../../errors.ts';
import { blockOf } from './admission.ts';

/** How long refusals are counted before the counts are logged, in ms. */
const COUNT_MS = 60_000;
/** How many distinct pairs of address and reason are logged in that time. */
const PAIRS_MAX = 16;
/** The maximum length of a reason in characters, because it may contain the caller's input. */
const REASON_MAX = 200;

export class Refusals {
  readonly #clock: Clock;
  readonly #log: (line: string) => void;
  /** How often each message has recurred since it was logged. */
  #counts = new Map<string, number>();
  #others = 0;

  constructor(clock: Clock, log: (line: string) => void) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Records a refusal. `where` is a message prefix that names the port or protocol. */
  add(address: string, { message }: BeltError, where = ''): void {
    if (this.#counts.size === 0) this.#clock.after(COUNT_MS, () => this.#logCounts());
    const line = `${where}refused ${blockOf(address)}: ${message.slice(0, REASON_MAX)}`;
    const count = this.#counts.get(line);
    if (count !== undefined) this.#counts.set(line, count + 1);
    else if (this.#counts.size >= PAIRS_MAX) this.#others += 1;
    else {
      this.#counts.set(line, 0);
      this.#log(line);
    }
  }

  #logCounts(): void {
    const counts = this.#counts;
    const others = this.#others;
    this.#counts = new Map();
    this.#others = 0;
    for (const [line, count] of counts)
      if (count > 0) this.#log(`${line} (repeated ${count} times in the last minute)`);
    if (others > 0) this.#log(`refused ${others} other connections in the last minute`);
  }
}
