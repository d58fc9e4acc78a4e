/** Tracks since when this member remembers all requests, in monotonic time, so clock jumps cannot hide a retry. */
import type { Clock } from '../../concurrency/clock.ts';
import { REQUESTS_REMEMBERED } from '../store/requests.ts';

/** Writes between marks, and writes until a mark expires. The margin allows for evictions by pending writes. */
const WRITES = { interval: 1024, max: REQUESTS_REMEMBERED / 2 } as const;
/** The maximum transit time of a retry from its caller. */
const TRANSIT_MS = 15_000;

export class RequestWindow {
  readonly #clock: Clock;
  #applied = 0;
  /** Write counts with timestamps, oldest first. */
  #marks: { readonly after: number; readonly at: number }[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
    this.forget();
  }

  /** An entry was applied. */
  applied(): void {
    this.#applied += 1;
    if (this.#marks[0] !== undefined && this.#applied - this.#marks[0].after > WRITES.max) this.#marks.shift();
    if (this.#applied - (this.#marks.at(-1)?.after ?? 0) >= WRITES.interval) this.#mark();
  }

  /** Discards the marks because entries were skipped. */
  forget(): void {
    this.#marks = [];
    this.#mark();
  }

  /** Returns when a retry was `first` sent (ms since 1970), or undefined if it is recognized without that. */
  needed(first: number | undefined): number | undefined {
    const [mark] = this.#marks;
    if (first === undefined || mark === undefined) return first;
    const rememberedMs = this.#clock.monotonic() - mark.at;
    return this.#clock.now() - first + TRANSIT_MS < rememberedMs ? undefined : first;
  }

  #mark(): void {
    this.#marks.push({ after: this.#applied, at: this.#clock.monotonic() });
  }
}
