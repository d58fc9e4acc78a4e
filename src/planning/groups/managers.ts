/** Stages for managers: change one at a time, keep quorum, and converge on the topology. Pure. */
import { removalOrder, type FleetMember } from '../steps/fleet.ts';
import { compressNames } from '../../range/compress.ts';
import type { Group } from './group.ts';
import { planMachines, awaitStarting, pauseIfWithdrawn, waitsForCapacity, withoutBootstrapping } from './machines.ts';
import { outdatedReason, regionOf } from './regions.ts';
import { bySeverity, type RoundPlanner } from './round-planner.ts';
import { lacksSetup } from './setup-state.ts';
import type { ObservedMember } from './observed-state.ts';

/** Forms the swarm once all manager machines are running. */
export function formSwarm(planner: RoundPlanner): void {
  const group = planner.managers;
  if (planner.crew !== null || group === undefined) return;
  const members = planner.of(group);
  // Workers that start meanwhile are bootstrapped at once, so they are watched too.
  for (const other of planner.groups.filter((one) => one !== group)) awaitStarting(planner, other);
  const up = members.filter(({ machine }) => machine === 'there');
  if (up.length < group.count) {
    const others = members.filter(({ machine }) => machine !== 'there').map(({ name }) => name);
    if (others.length > 0) planner.waitForBoot(group.name, compressNames(others));
    return;
  }
  if (withoutBootstrapping(planner, group, members).length < members.length) return;
  const { taken } = assignPositions(group, members, () => false);
  if (taken.some((seen) => lacksSetup(group, seen))) return;
  const [first = '', ...rest] = taken.map(({ name }) => name);
  planner.list
    .add('init', [first], 'create the swarm', { as: 'manager', gains: [first] })
    .add('join', rest, 'required by the manager topology', { as: 'manager', gains: rest });
}

/**
 * Removes a manager that has been down for long enough, before its replacement is added. Only one may be missing at a
 * time, so failures never shrink the majority.
 */
export function healManagers(planner: RoundPlanner): void {
  const { crew, observed, rules } = planner;
  const dead = crew?.managers.filter(({ alive }) => !alive) ?? [];
  const due: { readonly group: Group; readonly seen: ObservedMember; readonly why: string }[] = [];
  for (const { name } of dead) {
    const seen = observed.members.get(name);
    const group = planner.desired.groups.find((one) => seen !== undefined && planner.of(one).includes(seen));
    if (seen === undefined || group === undefined) {
      planner.wait(null, `Manager ${name} is unreachable and belongs to no group`, null);
      continue;
    }
    if (!planner.groups.includes(group) || seen.outage === 'ongoing') continue;
    const health = planner.health(seen, group);
    // The replacement gets the same name, but joins after the command began.
    const isNamed = rules.replaces === name && (seen.node?.memberMs ?? 0) > rules.now - (rules.since ?? rules.now);
    if (isNamed) due.push({ group, seen, why: 'is unreachable' });
    else if (rules.replaces !== undefined) continue;
    else if (health.state !== 'ill') planner.wait(group.name, `manager ${name} is unreachable`, 10_000);
    else if (health.dueMs === 0) due.push({ group, seen, why: health.why });
    else planner.wait(group.name, `${name} ${health.why}`, health.dueMs);
  }
  const [first] = due.toSorted((a, b) => bySeverity(a.seen, b.seen));
  if (first === undefined || crew === null) return;
  const { group, seen, why } = first;
  if (planner.of(group).length <= group.count && pauseIfWithdrawn(planner, group)) return;
  if (crew.managers.length < (planner.managers?.count ?? 0)) return;
  const stays = planner.mayRetain(group, seen);
  if (!(stays || planner.mayDestroy(group, seen)) || (!rules.attended && planner.budget(group) === 0)) return;
  const member = dead.find(({ name }) => name === seen.name) as FleetMember;
  if (!rules.attended) planner.spend(group, [seen.name]);
  crew.remove('forget', member, `the manager ${why}`, []);
  if (stays) planner.retain(group, seen);
  else planner.list.add('destroy', [seen.name], 'will be replaced');
}

/** Promotes the group's nodes that the topology requires, one after another. */
export function promoteManagers(planner: RoundPlanner): void {
  const { crew } = planner;
  const group = planner.managers;
  if (crew === null || group === undefined) return;
  const { taken } = assignPositions(group, planner.of(group), (seen) => planner.isVoter(seen));
  for (const seen of taken) {
    // A dead manager is removed before another one is added.
    if (crew.managers.some(({ alive }) => !alive) && crew.managers.length >= group.count) return;
    if (planner.isVoter(seen) || planner.health(seen, group).state !== 'well') continue;
    crew.promote({ name: seen.name, datacenter: seen.place, alive: true }, 'required by the manager topology');
  }
}

/** Once all required managers are present, removes surplus ones, one at a time and the leader last. */
export function trimManagers(planner: RoundPlanner): void {
  const { crew } = planner;
  const group = planner.managers;
  if (crew === null || group === undefined || !isComplete(planner, group)) return;
  const { spare } = assignPositions(group, planner.of(group), (seen) => planner.isVoter(seen));
  const workers = spare.filter((seen) => !planner.isVoter(seen) && seen.machine !== 'ordered');
  if (workers.length > 0) {
    planner.remove(group, workers, 'not required by the manager topology');
    return;
  }
  const voters = spare.map(({ name }) => name);
  const helpers = planner.groups.filter(({ role }) => role !== 'manager').flatMap((one) => planner.of(one));
  const demoted = helpers.filter((seen) => planner.isVoter(seen)).map(({ name }) => name);
  const [next] = removalOrder(crew, [...voters, ...demoted]);
  if (next === undefined || !crew.canSpare(next)) return;
  const risk =
    planner.rules.force || planner.rules.allowDataLoss
      ? undefined
      : planner.observed.members.get(next.name)?.demotionRisk;
  if (demoted.includes(next.name) && risk !== undefined) {
    planner.wait(group.name, `${risk} Pass --force to demote it anyway.`, null, 'belt apply --force');
    return;
  }
  if (demoted.includes(next.name)) {
    crew.remove('demote', next, 'belongs to a worker group', demoted);
    return;
  }
  const seen = spare.find(({ name }) => name === next.name);
  if (seen === undefined || !planner.mayDestroy(group, seen)) return;
  removeManager(planner, next, 'not required by the manager topology', voters);
}

/**
 * Recreates one outdated manager under the same name. With only one or two managers, its replacement is created first.
 */
export function updateManagers(planner: RoundPlanner): void {
  const { crew } = planner;
  const group = planner.managers;
  if (crew === null || group === undefined) return;
  const members = planner.of(group);
  const { misplaced } = assignPositions(group, members, (seen) => planner.isVoter(seen));
  const old = members.filter((seen) => outdatedReason(group, seen) !== null || misplaced.includes(seen));
  if (old.length === 0 || members.length !== group.count || !isComplete(planner, group)) return;
  const unsettled = members.filter((seen) => !planner.isSettled(seen, group));
  if (unsettled.length > 0) {
    planner.wait(
      group.name,
      `${compressNames(unsettled.map(({ name }) => name))}: must stay healthy before the next manager is replaced`,
      5_000,
    );
    return;
  }
  const names = old.map(({ name }) => name);
  const [next] = removalOrder(crew, names);
  const seen = old.find(({ name }) => name === next?.name);
  if (next === undefined || seen === undefined || !planner.mayDestroy(group, seen)) return;
  const why = outdatedReason(group, seen) ?? `in ${seen.place}, which has too many managers`;
  if (waitsForCapacity(planner, group)) return;
  if (group.count < 3) {
    const staying = members.filter((one) => one !== seen);
    planMachines(planner, group, staying, 1, `${seen.name} is ${why}`);
    return;
  }
  removeManager(planner, next, `${why}; will be recreated`, names);
}

function removeManager({ crew, list }: RoundPlanner, member: FleetMember, why: string, later: readonly string[]): void {
  list.add('drain', [member.name], 'move tasks to other nodes');
  crew?.remove('leave', member, why, later);
  list.add('destroy', [member.name], 'delete the machine and its data');
}

/** Whether every position in the topology has a reachable manager, and no manager is down. */
function isComplete(planner: RoundPlanner, group: Group): boolean {
  const { taken } = assignPositions(group, planner.of(group), (seen) => planner.isVoter(seen));
  const alive = new Set(planner.crew?.managers.filter((one) => one.alive).map(({ name }) => name));
  return (
    taken.length === group.count &&
    taken.every(({ name }) => alive.has(name)) &&
    planner.crew?.managers.every((one) => one.alive) === true
  );
}

/** Assigns members to the topology's positions, preferring up-to-date machines and then current managers. */
function assignPositions(
  group: Group,
  members: readonly ObservedMember[],
  isVoter: (seen: ObservedMember) => boolean,
): { taken: ObservedMember[]; spare: ObservedMember[]; misplaced: ObservedMember[] } {
  const vacancies = [...(group.layout ?? [])];
  const rank = (seen: ObservedMember): number =>
    (outdatedReason(group, seen) === null ? 0 : 4) + (isVoter(seen) ? 0 : 2) + (seen.node === null ? 1 : 0);
  const ranked = members.toSorted((a, b) => rank(a) - rank(b));
  const placed = new Set<ObservedMember>();
  for (const seen of ranked) {
    const region = regionOf(group, seen);
    const left = vacancies[region] ?? 0;
    if (left === 0) continue;
    vacancies[region] = left - 1;
    placed.add(seen);
  }
  // Until the layout is met, members in other regions fill the open positions.
  const positioned = new Set(placed);
  for (const seen of ranked) if (placed.size < group.count) placed.add(seen);
  return {
    taken: members.filter((seen) => placed.has(seen)),
    spare: members.filter((seen) => !placed.has(seen)),
    misplaced: members.filter((seen) => placed.has(seen) && !positioned.has(seen)),
  };
}
