import type { Clock } from '../../concurrency/clock.ts';

/** Idle scans may use at most 1/SHARE of a leader's time. */
const SHARE = 10;

/** Throttles a scan of all nodes. After an idle scan, returns false until its cost is a small share of the time. */
export function throttleScan(clock: Clock, work: () => Promise<boolean>): () => Promise<boolean> {
  let restsUntil = 0;
  return async () => {
    const began = clock.monotonic();
    if (began < restsUntil) return false;
    const more = await work();
    const ended = clock.monotonic();
    restsUntil = more ? 0 : ended + (SHARE - 1) * (ended - began);
    return more;
  };
}
