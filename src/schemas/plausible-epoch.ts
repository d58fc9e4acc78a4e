/** Validates an epoch that another node reports. Pure. */

/** The highest epoch: far more than any number of rebuilds, and still safe to increment. */
export const EPOCH_MAX = 2 ** 52;
/** The largest accepted epoch jump: more rebuilds than a node can miss, but too few for a lie to exhaust the range. */
export const UNSEEN_EPOCHS_MAX = 1_000_000;

/** Whether a node in epoch `own` may accept `seen` as the managers' current epoch. */
export function isPlausibleEpoch(own: number, seen: number): boolean {
  return Number.isSafeInteger(seen) && seen >= 0 && seen <= Math.min(EPOCH_MAX, own + UNSEEN_EPOCHS_MAX);
}
