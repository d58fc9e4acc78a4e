/** Stages for managers: change one at a time, keep quorum, and converge on the topology. Pure. */
import { removalOrder, type FleetMember } from '../steps/fleet.ts';
import { compressNames } from '../../range/compress.ts';
import type { Group } from './group.ts';
import {
  hasRoomForSuccessor,
  planMachines,
  awaitStarting,
  pauseIfWithdrawn,
  waitsForCapacity,
  withoutBootstrapping,
} from './machines.ts';
import { assignPositions } from './positions.ts';
import { outdatedReason } from './regions.ts';
import { bySeverity, type RoundPlanner } from './round-planner.ts';
import { lacksSetup } from './setup-state.ts';
import type { ObservedMember } from './observed-state.ts';

/** Forms the swarm once all manager machines are running. */
export function formSwarm(planner: RoundPlanner): void {
  const group = planner.managers;
  if (planner.managerPlanner !== null || group === undefined) return;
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
  const { assigned } = assignPositions(planner, group);
  if (assigned.some((observedMember) => lacksSetup(group, observedMember))) return;
  const [first = '', ...rest] = assigned.map(({ name }) => name);
  planner.list
    .add('init', [first], 'create the swarm', { as: 'manager', gains: [first] })
    .add('join', rest, 'required by the manager topology', { as: 'manager', gains: rest });
}

/**
 * Removes a manager that has been down for long enough, before its replacement is added. Only one may be missing at a
 * time, so failures never shrink the majority.
 */
export function healManagers(planner: RoundPlanner): void {
  const { managerPlanner, observed, rules } = planner;
  const dead = managerPlanner?.managers.filter(({ alive }) => !alive) ?? [];
  const due: { readonly group: Group; readonly observedMember: ObservedMember; readonly why: string }[] = [];
  for (const { name } of dead) {
    const observedMember = observed.members.get(name);
    const group = planner.desired.groups.find(
      (one) => observedMember !== undefined && planner.of(one).includes(observedMember),
    );
    if (observedMember === undefined || group === undefined) {
      planner.wait(null, `Manager ${name} is unreachable and belongs to no group`, null);
      continue;
    }
    if (!planner.groups.includes(group) || observedMember.outage === 'ongoing') continue;
    const health = planner.health(observedMember, group);
    // The replacement gets the same name, but joins after the command began.
    const isNamed =
      rules.replaces === name && (observedMember.node?.memberMs ?? 0) > rules.now - (rules.since ?? rules.now);
    if (isNamed) due.push({ group, observedMember, why: 'is unreachable' });
    else if (rules.replaces !== undefined || planner.staysOff(group, observedMember)) continue;
    else if (health.state !== 'unhealthy') planner.wait(group.name, `manager ${name} is unreachable`, 10_000);
    else if (health.dueMs === 0) due.push({ group, observedMember, why: health.why });
    else planner.waitForHealing(group.name, `${name} ${health.why}`, health.dueMs, `belt swarm replace ${name}`);
  }
  const [first] = due.toSorted((a, b) => bySeverity(a.observedMember, b.observedMember));
  if (first === undefined || managerPlanner === null) return;
  const { group, observedMember, why } = first;
  if (planner.of(group).length <= group.count && pauseIfWithdrawn(planner, group)) return;
  if (managerPlanner.managers.length < (planner.managers?.count ?? 0)) return;
  const stays = planner.mayRetain(group, observedMember);
  if (!(stays || planner.mayDestroy(group, observedMember)) || (!rules.attended && planner.budget(group) === 0)) return;
  const member = dead.find(({ name }) => name === observedMember.name) as FleetMember;
  if (!rules.attended) planner.spend(group, [observedMember.name]);
  managerPlanner.remove('forget', member, `the manager ${why}`, []);
  if (stays) planner.retain(group, observedMember);
  else planner.list.add('destroy', [observedMember.name], 'will be replaced');
}

/** Promotes the group's nodes that the topology requires: in one step, or one after another while a manager is down. */
export function promoteManagers(planner: RoundPlanner): void {
  const { managerPlanner } = planner;
  const group = planner.managers;
  if (managerPlanner === null || group === undefined) return;
  const { assigned, spare } = assignPositions(planner, group);
  const healthy = assigned.filter((one) => !planner.isVoter(one) && planner.health(one, group).state === 'healthy');

  // The promotion of a successor leads to the destruction of a working manager, so it has to prove itself as a worker.
  const isReplacing = managerPlanner.managers.length >= group.count && spare.some((one) => planner.isVoter(one));
  const unproven = isReplacing ? healthy.filter((one) => !planner.isSettled(one, group)) : [];
  if (unproven.length > 0) awaitSettled(planner, group, unproven);

  const candidates = healthy
    .filter((one) => !unproven.includes(one))
    .map(({ name, place }) => ({ name, datacenter: place, alive: true }));
  const why = 'required by the manager topology';

  if (managerPlanner.managers.every(({ alive }) => alive)) {
    managerPlanner.promoteAll(candidates, why);
    return;
  }
  // A dead manager is removed before another one is added.
  for (const member of candidates)
    if (managerPlanner.managers.length < group.count) managerPlanner.promote(member, why);
}

/** Once all required managers are present, removes surplus ones, one at a time and the leader last. */
export function trimManagers(planner: RoundPlanner): void {
  const { managerPlanner } = planner;
  const group = planner.managers;
  if (managerPlanner === null || group === undefined || !isComplete(planner, group)) return;
  const { spare } = assignPositions(planner, group);
  const workers = spare.filter(
    (observedMember) => !planner.isVoter(observedMember) && observedMember.machine !== 'ordered',
  );
  if (workers.length > 0) {
    planner.remove(group, workers, 'not required by the manager topology');
    return;
  }
  const voters = spare.map(({ name }) => name);
  const workerMembers = planner.groups.filter(({ role }) => role !== 'manager').flatMap((one) => planner.of(one));
  const demoted = workerMembers.filter((observedMember) => planner.isVoter(observedMember)).map(({ name }) => name);
  const [next] = removalOrder(managerPlanner, [...voters, ...demoted]);
  if (next === undefined || !managerPlanner.canSpare(next)) return;
  const risk =
    planner.rules.force || planner.rules.allowDataLoss
      ? undefined
      : planner.observed.members.get(next.name)?.demotionRisk;
  if (demoted.includes(next.name) && risk !== undefined) {
    planner.wait(
      group.name,
      `${risk} Pass --allow-data-loss to demote it anyway.`,
      null,
      'belt apply --allow-data-loss',
    );
    return;
  }
  if (demoted.includes(next.name)) {
    managerPlanner.remove('demote', next, 'belongs to a worker group', demoted);
    return;
  }
  const observedMember = spare.find(({ name }) => name === next.name);
  if (observedMember === undefined || !planner.mayDestroy(group, observedMember)) return;
  const why = outdatedReason(group, observedMember) ?? 'not required by the manager topology';
  removeManager(planner, next, why, voters);
}

/**
 * Creates the successor of one outdated manager. Later rounds set it up, promote it and then remove the old one. If
 * there is no room for another machine, one of three or more managers is removed first, and recreated under its name.
 */
export function updateManagers(planner: RoundPlanner): void {
  const { managerPlanner } = planner;
  const group = planner.managers;
  if (managerPlanner === null || group === undefined) return;
  const members = planner.of(group);
  const { misplaced } = assignPositions(planner, group);
  const old = members.filter(
    (observedMember) => outdatedReason(group, observedMember) !== null || misplaced.includes(observedMember),
  );
  if (old.length === 0 || members.length !== group.count || !isComplete(planner, group)) return;
  const unsettled = members.filter((observedMember) => !planner.isSettled(observedMember, group));
  if (unsettled.length > 0) {
    awaitSettled(planner, group, unsettled);
    return;
  }
  const names = old.map(({ name }) => name);
  const [next] = removalOrder(managerPlanner, names);
  const observedMember = old.find(({ name }) => name === next?.name);
  if (next === undefined || observedMember === undefined || !planner.mayDestroy(group, observedMember)) return;
  const why = outdatedReason(group, observedMember) ?? `in ${observedMember.place}, which has too many managers`;
  if (waitsForCapacity(planner, group)) return;

  if (group.count < 3 || (group.update.surge > 0 && hasRoomForSuccessor(planner, group))) {
    const staying = members.filter((one) => one !== observedMember);
    planMachines(planner, group, staying, 1, `${observedMember.name} is ${why}`);
    return;
  }
  const cause = group.update.surge === 0 ? 'update.surge is 0' : 'names or limits allow no extra machine';
  removeManager(planner, next, `${why}; will be recreated afterwards, because ${cause}`, names);
}

function awaitSettled(planner: RoundPlanner, group: Group, members: readonly ObservedMember[]): void {
  const names = compressNames(members.map(({ name }) => name));
  planner.wait(group.name, `${names}: must stay healthy before the next manager is replaced`, 5_000);
}

function removeManager(
  { managerPlanner, list }: RoundPlanner,
  member: FleetMember,
  why: string,
  later: readonly string[],
): void {
  list.add('drain', [member.name], 'move tasks to other nodes');
  managerPlanner?.remove('leave', member, why, later);
  list.add('destroy', [member.name], 'delete the machine and its data');
}

/** Whether every position in the topology has a reachable manager, and no manager is down. */
function isComplete(planner: RoundPlanner, group: Group): boolean {
  const { assigned } = assignPositions(planner, group);
  const alive = new Set(planner.managerPlanner?.managers.filter((one) => one.alive).map(({ name }) => name));
  return (
    assigned.length === group.count &&
    assigned.every(({ name }) => alive.has(name)) &&
    planner.managerPlanner?.managers.every((one) => one.alive) === true
  );
}
