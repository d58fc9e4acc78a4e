import type { Clock } from '../../concurrency/clock.ts';

/** Idle scans may use at most 1/SHARE of a leader's time. */
const SHARE = 10;

/** Throttles a scan of all nodes. After an idle scan, returns false until its cost is a small share of the time. */
export function throttleScan(clock: Clock, scan: () => Promise<boolean>): () => Promise<boolean> {
  let pausedUntil = 0;
  return async () => {
    const began = clock.monotonic();
    if (began < pausedUntil) return false;
    const more = await scan();
    const ended = clock.monotonic();
    pausedUntil = more ? 0 : ended + (SHARE - 1) * (ended - began);
    return more;
  };
}
