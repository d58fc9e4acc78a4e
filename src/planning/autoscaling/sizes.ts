/** The current size of each autoscaled group. Pure. */
import { expandRanges } from '../../range/expand.ts';
import type { Group } from '../groups/group.ts';
import type { DesiredState, History, ObservedMember, ObservedState } from '../groups/observed-state.ts';
import { outdatedReason } from '../groups/regions.ts';
import { clamp } from './labels.ts';
import type { GroupScale, ScalingState } from './state.ts';
import { canTakeWork } from '../nodes/liveness.ts';

/** The group's machines, except for those that stay only for their data. */
export function membersOf({ names }: Group, { members }: ObservedState, history: History): ObservedMember[] {
  const retained = new Set(expandRanges(history.retained));
  const isBack = ({ node }: ObservedMember): boolean => canTakeWork(node) && !node?.drained;
  return names.flatMap((name) => members.get(name) ?? []).filter((one) => !retained.has(one.name) || isBack(one));
}

/**
 * Updates the targets to the declaration and the machines. A group without a target keeps the machines that it has.
 * Extra nodes raise the target, so that only a decision to shrink removes them.
 */
export function settleSizes(
  state: ScalingState,
  desired: DesiredState,
  observed: ObservedState,
  history: History,
): ScalingState {
  const groups: Record<string, GroupScale> = {};
  for (const group of desired.groups) {
    if (!group.autoscale) continue;
    const members = membersOf(group, observed, history);
    const stored = Object.hasOwn(state.groups, group.name) ? state.groups[group.name] : undefined;
    const before = stored ?? { target: members.length, leaving: [] };
    const leaving = before.leaving.filter((name) => observed.members.get(name)?.node != null);
    const current = members.filter((one) => one.node !== null && outdatedReason(group, one) === null);
    const target = Math.max(before.target - (before.leaving.length - leaving.length), current.length);
    const failures = leaving.length < before.leaving.length ? undefined : stored?.failures;
    groups[group.name] = { ...before, failures, target: clamp(target, group.autoscale), leaving };
  }
  return { ...state, groups, hasGroups: Object.keys(groups).length > 0 };
}
