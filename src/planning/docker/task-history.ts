/** How far back Docker's task history reaches. Pure. */
import type { ApiService, ApiTask } from './objects.ts';

/** Docker's default. A slot with fewer tasks may have been added later. */
const TASKS_PER_SLOT = 5;
/** How long Swarm may take to create a service's first tasks, in ms. */
const FIRST_TASK_MS = 5_000;

const oldestOf = (tasks: readonly ApiTask[]): number =>
  tasks.reduce((oldest, { CreatedAt = '' }) => Math.min(oldest, Date.parse(CreatedAt)), Number.POSITIVE_INFINITY);

/** The time before which tasks may be missing, in ms since 1970. Null if they reach back to the service's creation. */
export function historyStart({ CreatedAt = '' }: ApiService, tasks: readonly ApiTask[], now: number): number | null {
  const slots = [...Map.groupBy(tasks, ({ Slot, NodeID }) => Slot ?? NodeID).values()];
  const pruned = slots.filter(({ length }) => length >= TASKS_PER_SLOT);
  const start = Math.max(Math.min(now, oldestOf(tasks)), ...pruned.map(oldestOf));
  return start > Date.parse(CreatedAt) + FIRST_TASK_MS ? start : null;
}
