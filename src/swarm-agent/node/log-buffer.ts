/** The agent's log: each line with its time to one place, and the last ones kept for `node.logs`. */
import { isoTime } from '../../concurrency/clock.ts';

/** Lines kept, and how many more of what strangers cause: these take no place of the others. */
const LINES_MAX = 10_000;
const REFUSALS_MAX = 500;
/** The share of an answer that refusals may take. */
const REFUSALS_SHARE = 0.25;

export class LogBuffer {
  readonly #write: (line: string) => void;
  readonly #now: () => number;
  #lines: string[] = [];
  #refusals: string[] = [];

  constructor(write: (line: string) => void, now: () => number) {
    this.#write = write;
    this.#now = now;
  }

  add(text: string): void {
    this.#lines = kept(this.#lines, this.#line(text), LINES_MAX);
  }

  /** A line that every stranger can cause who reaches the port. */
  addRefusal(text: string): void {
    this.#refusals = kept(this.#refusals, this.#line(text), REFUSALS_MAX);
  }

  /** The last `count` lines, oldest first. */
  tail(count: number): string[] {
    const most = Math.min(count, LINES_MAX);
    const refusals = last(this.#refusals, Math.floor(most * REFUSALS_SHARE));
    // Each line begins with its time, in a form that sorts.
    const all = [...last(this.#lines, most), ...refusals].sort((a, b) => (a.slice(0, 24) < b.slice(0, 24) ? -1 : 1));
    const surplus = all.length - most;
    return surplus <= 0 ? all : all.slice(surplus);
  }

  #line(text: string): string {
    const line = `${isoTime(this.#now())} ${text.replaceAll('\n', '\n  ')}`;
    this.#write(line);
    return line;
  }
}

const last = (lines: readonly string[], count: number): string[] => (count === 0 ? [] : lines.slice(-count));

/** Cut back now and then only, for a copy costs as much as all there is. */
function kept(lines: string[], line: string, most: number): string[] {
  lines.push(line);
  return lines.length > 2 * most ? lines.slice(-most) : lines;
}
