/** Replaces evicted spot machines. Evictions are expected, so they have their own budget and trip no breaker. Pure. */
import { expandRanges } from '../../range/expand.ts';
import { EVICTED_LABEL, SPOT_LABEL } from '../nodes/spot.ts';
import type { Group } from './group.ts';
import type { ObservedMember } from './observed-state.ts';
import type { RoundPlanner } from './round-planner.ts';
import { isAgentDown } from '../nodes/liveness.ts';

/** Within `windowMs`, a group may replace each machine `each` times, and at least `least` machines. */
const BUDGET = { windowMs: 3_600_000, each: 2, least: 10 } as const;
/** How long a cloud may still list a machine that it has evicted. */
const LISTED_MS = 120_000;

/** The key of a group's evictions in `History.heals`. */
export const evictionKey = (group: string): string => `${group} evictions`;

const isSpot = ({ spot }: Group, { node }: ObservedMember): boolean => spot || node?.labels[SPOT_LABEL] === 'true';

export function isEvicted(group: Group, member: ObservedMember): boolean {
  const { node, machine } = member;
  if (node === null || !isSpot(group, member)) return false;
  return EVICTED_LABEL in node.labels || (machine === 'gone' && isAgentDown(node));
}

/** Whether an unhealthy node may still turn out to be evicted. */
export const mayBeEvicted = (group: Group, member: ObservedMember): boolean =>
  isSpot(group, member) &&
  member.node !== null &&
  Math.max(member.node.silentMs ?? 0, member.node.engineDownMs) < Math.min(LISTED_MS, group.heal.afterMs);

/** Returns how many evicted machines may be replaced now. If none, records when the budget refills. */
export function evictionBudget(planner: RoundPlanner, { name, count }: Group): number {
  const { now, attended } = planner.rules;
  const recent = (planner.history.heals[evictionKey(name)] ?? []).filter((at) => now - at < BUDGET.windowMs);
  const left = Math.max(BUDGET.least, BUDGET.each * count) - recent.length;
  if (left <= 0)
    planner.wait(
      name,
      `eviction budget exhausted (${recent.length} spot machines replaced within an hour)`,
      attended ? null : Math.max(1, BUDGET.windowMs - (now - Math.min(...recent))),
      `belt group resume ${name}`,
    );
  return Math.max(0, left);
}

/** What `RoundPlanner.spend()` charges for the group's evictions. */
export const evictionsOf = ({ name }: Group): Pick<Group, 'name'> => ({ name: evictionKey(name) });

/** Removes evicted workers without waiting for `heal.after`. The next round creates their replacements. */
export function removeEvicted(planner: RoundPlanner): void {
  for (const group of planner.groups) {
    const evicted = planner
      .of(group)
      .filter((member) => isEvicted(group, member) && member.machine !== 'unknown' && !planner.isVoter(member))
      .filter((member) => !planner.staysOff(group, member))
      .filter((member) => planner.mayRetain(group, member) || planner.mayDestroy(group, member));
    if (evicted.length === 0) continue;
    // A retained machine was charged when it got its replacement.
    const retained = new Set(expandRanges(planner.history.retained));
    const charged = planner.rules.attended ? [] : evicted.map(({ name }) => name).filter((name) => !retained.has(name));
    const delayed = new Set(charged.length === 0 ? [] : charged.splice(evictionBudget(planner, group)));
    planner.spend(evictionsOf(group), charged);
    const going: ObservedMember[] = [];
    for (const member of evicted.filter(({ name }) => !delayed.has(name)))
      if (planner.mayRetain(group, member)) planner.retain(group, member);
      else going.push(member);
    planner.remove(group, going, 'evicted by its cloud');
  }
}
