/** Decides which of a group's machines are its managers, and how many nodes a group may have. Pure. */
import type { Group } from './group.ts';
import type { ObservedMember } from './observed-state.ts';
import { outdatedReason, regionOf } from './regions.ts';
import type { RoundPlanner } from './round-planner.ts';

interface Positions {
  readonly assigned: ObservedMember[];
  readonly spare: ObservedMember[];
  /** Assigned members that fill a position in another region. */
  readonly misplaced: ObservedMember[];
}

/** Assigns members to the topology's positions, preferring up-to-date machines and then current managers. */
export function assignPositions(planner: RoundPlanner, group: Group): Positions {
  const members = planner.of(group);
  const vacancies = [...(group.layout ?? [])];
  const rank = (member: ObservedMember): number =>
    (outdatedReason(group, member) === null ? 0 : 4) +
    (planner.isVoter(member) ? 0 : 2) +
    (member.node === null ? 1 : 0);
  // Among outdated managers, those with data keep their position longest, and then the leader.
  const claim = (member: ObservedMember): number => {
    if (outdatedReason(group, member) === null) return 0;
    const hasData = member.node?.keepsData === true || member.dataRisk !== undefined;
    return (hasData ? 2 : 0) + (member.name === planner.observed.leader ? 1 : 0);
  };
  const ranked = members.toSorted((a, b) => rank(a) - rank(b) || claim(b) - claim(a));

  const placed = new Set<ObservedMember>();
  for (const observedMember of ranked) {
    const region = regionOf(group, observedMember);
    const left = vacancies[region] ?? 0;
    if (left === 0) continue;
    vacancies[region] = left - 1;
    placed.add(observedMember);
  }
  // Until the layout is met, members in other regions fill the open positions.
  const positioned = new Set(placed);
  for (const observedMember of ranked) if (placed.size < group.count) placed.add(observedMember);
  return {
    assigned: members.filter((observedMember) => placed.has(observedMember)),
    spare: members.filter((observedMember) => !placed.has(observedMember)),
    misplaced: members.filter((observedMember) => placed.has(observedMember) && !positioned.has(observedMember)),
  };
}

/** The number of nodes that the group may have now. Successors join before the machines that they replace leave. */
export function maxNodes(planner: RoundPlanner, group: Group): number {
  const isUpdating = planner.of(group).some((member) => outdatedReason(group, member) !== null);
  if (isUpdating) return group.count + Math.max(1, group.update.surge);
  if (group.role !== 'manager') return group.count;

  // A manager in a region that has too many is up to date, but its successor in another region takes its position.
  const { assigned, spare } = assignPositions(planner, group);
  const isMoving = assigned.some(({ node }) => node === null) && spare.some(({ node }) => node !== null);
  return group.count + (isMoving ? 1 : 0);
}
