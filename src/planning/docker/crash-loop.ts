/** Recognizes a crash loop from a service's task history, also while its tasks run. Pure. */
import type { ApiService, ApiTask } from './objects.ts';

/** A slot is in a loop after two crashes with a short gap, or three with longer ones. In ms. */
const GAP_MS = { short: 120_000, long: 600_000 } as const;
/** The loop has ended once the slot has outlasted twice its gap, and at least this long. */
const STABLE_MS = 30_000;

const endOf = ({ Status }: ApiTask): number => Date.parse(Status.Timestamp);

/** `crashes` are times, the newest first. */
function isLoop([last, second, third]: readonly number[], now: number): boolean {
  if (last === undefined || second === undefined) return false;

  const longest = Math.max(last - second, second - (third ?? Number.NEGATIVE_INFINITY));
  const isRegular = longest <= GAP_MS.long;
  if (!isRegular && last - second > GAP_MS.short) return false;
  return now - last < Math.max(STABLE_MS, 2 * (isRegular ? longest : last - second));
}

/** The last crash of each slot that is in a loop. Crashes before the service's last update do not count. */
export function loopingTasks({ UpdatedAt }: ApiService, tasks: readonly ApiTask[], now: number): ApiTask[] {
  const updatedAt = Date.parse(UpdatedAt ?? '') || 0;
  const crashes = tasks
    .filter((task) => task.Status.State === 'failed' && endOf(task) > updatedAt)
    .toSorted((a, b) => endOf(b) - endOf(a));
  const slots = Map.groupBy(crashes, ({ Slot, NodeID }) => Slot ?? NodeID);
  return [...slots.values()].flatMap((own) => (isLoop(own.map(endOf), now) ? own.slice(0, 1) : []));
}
