/** Whether a cluster differs from its cluster file. Pure. */
import { type GroupsPlan, hasChanges } from './plan-groups.ts';

/** A wait counts too: it is a difference that `belt apply` cannot remove yet. */
export const hasDrift = (plan: GroupsPlan): boolean =>
  hasChanges(plan) || plan.waits.some(({ isNotice }) => isNotice !== true);
