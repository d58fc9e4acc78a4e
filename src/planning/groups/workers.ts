/** Stages for workers: replace unhealthy ones within limits, remove surplus ones, and update in waves. Pure. */
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import type { Group } from './group.ts';
import { hasRoomForSuccessor, planMachines, pauseIfWithdrawn, waitsForCapacity } from './machines.ts';
import { maxNodes } from './positions.ts';
import { outdatedReason, chooseForRemoval } from './regions.ts';
import { bySeverity, type RoundPlanner } from './round-planner.ts';
import type { ObservedMember } from './observed-state.ts';
import { isPlain } from './setup-state.ts';
import { isEvicted, mayBeEvicted } from './evictions.ts';
import { isAffordable } from './prices.ts';
import { canTakeWork } from '../nodes/liveness.ts';

const BREAKER = '(heal.breaker)';

/** Whether a group was paused because too many of its machines were unhealthy at once. */
export const isBreakerPause = (why: string): boolean => why.endsWith(BREAKER);

const namesOf = (members: readonly ObservedMember[]): string[] => members.map(({ name }) => name);

/** Returns the group's members that are not managers, including machines that never joined. */
function workersOf(planner: RoundPlanner, group: Group): readonly ObservedMember[] {
  return planner.of(group).filter((member) => !planner.isVoter(member));
}

/** Whether an operator has resumed the group since the machine became unhealthy. */
function wasResumedSince({ history, rules }: RoundPlanner, { name }: Group, { node, ageMs }: ObservedMember): boolean {
  const resumedAt = history.resumed[name];
  if (resumedAt === undefined) return false;
  const forMs = node === null ? ageMs : Math.max(node.silentMs ?? 0, node.engineDownMs);
  return rules.now - (forMs ?? 0) < resumedAt;
}

/** Whether an update may have created the member. A former node is off, and older than every outdated member. */
function isFromUpdate(planner: RoundPlanner, group: Group, member: ObservedMember): boolean {
  const isNewer = ({ ageMs }: ObservedMember): boolean =>
    ageMs !== null && member.ageMs !== null && ageMs < member.ageMs;
  const outdated = planner.of(group).filter((one) => outdatedReason(group, one) !== null);
  if (outdated.length === 0 || outdated.includes(member)) return false;
  return member.machine !== 'off' || !outdated.every(isNewer);
}

/**
 * Whether a member of unknown health counts for the breaker. While its cloud does not answer, only its node shows
 * that it works. Such an outage never delays the replacement of machines that are gone, because that ends no machine.
 */
function mayHaveFailed({ outage, node }: ObservedMember, { endsMachine }: { readonly endsMachine: boolean }): boolean {
  if (outage === undefined) return true;
  return endsMachine && (node === null || !canTakeWork(node));
}

/** Removes members that stayed unhealthy too long, within budget and breaker. A later round replaces them. */
export function healWorkers(planner: RoundPlanner): void {
  const { attended, settlingMs = 0 } = planner.rules;
  for (const group of planner.groups.filter(({ count }) => count > 0)) {
    const unhealthy = workersOf(planner, group).flatMap((member) => {
      if (isPlain(group, member) || planner.staysOff(group, member) || isEvicted(group, member)) return [];
      const health = planner.health(member, group);
      return health.state === 'unhealthy' ? [{ member, ...health }] : [];
    });
    if (unhealthy.length === 0) continue;
    const max = Math.max(1, group.heal.maxUnhealthy);
    const names = compressNames(unhealthy.map(({ member }) => member.name));
    const newFailures = unhealthy.filter(({ member }) => !wasResumedSince(planner, group, member)).length;
    if (!attended && newFailures > max && unhealthy.some(({ member }) => mayBeEvicted(group, member))) {
      planner.wait(group.name, `${names}: waiting for the cloud to report evictions`, 30_000);
      continue;
    }
    if (!attended && newFailures > max) {
      planner.pause(
        group,
        `${names} are unhealthy at the same time, which exceeds the limit of ${max} for automatic replacement ${BREAKER}`,
      );
      continue;
    }
    const endsMachine = unhealthy.some(({ member }) => member.machine !== 'gone');
    const unknown = workersOf(planner, group).filter(
      (member) => mayHaveFailed(member, { endsMachine }) && planner.health(member, group).state === 'unknown',
    );
    if (!attended && newFailures > 0 && newFailures + unknown.length > max) {
      planner.wait(group.name, `${names}: replacement delayed until the health of the other nodes is known`, 30_000);
      continue;
    }
    // After a resume, the failed machine is replaced. Otherwise it would pause the group again at once.
    const failed = unhealthy.find(
      ({ member }) =>
        member.node === null && isFromUpdate(planner, group, member) && !wasResumedSince(planner, group, member),
    );
    if (failed !== undefined) {
      planner.pause(group, `${failed.member.name}, the first machine of an update, ${failed.why}`);
      continue;
    }
    for (const { member, why, dueMs } of unhealthy)
      if (dueMs !== 0) {
        const text = `${member.name} ${why}; it will be replaced unless it recovers`;
        if (dueMs === null) planner.wait(group.name, text, settlingMs || null);
        else planner.waitForHealing(group.name, text, dueMs, `belt rm ${member.name}`);
      }
    const due = unhealthy
      .filter(
        ({ member, dueMs }) => dueMs === 0 && (planner.mayRetain(group, member) || planner.mayDestroy(group, member)),
      )
      .toSorted((a, b) => bySeverity(a.member, b.member));
    // An unhealthy machine may recover, so it stays when no replacement can be created.
    if (due.length > 0 && planner.of(group).length - due.length < group.count && pauseIfWithdrawn(planner, group))
      continue;
    // Machines that never joined could be replaced endlessly, so they always count against the budget.
    const counts = (member: ObservedMember): boolean => !attended || member.node === null;
    let left = due.some(({ member }) => counts(member)) ? planner.budget(group) : 0;
    const chosen = due.filter(({ member }) => !counts(member) || left-- > 0);
    planner.spend(group, namesOf(chosen.filter(({ member }) => counts(member)).map(({ member }) => member)));
    const staying = chosen.filter(({ member }) => planner.mayRetain(group, member));
    for (const { member } of staying) planner.retain(group, member);
    const removed = chosen.filter((one) => !staying.includes(one));
    for (const [why, subset] of Map.groupBy(removed, (one) => one.why))
      planner.remove(
        group,
        subset.map(({ member }) => member),
        why,
      );
  }
}

/**
 * Destroys machines that are not nodes and should not join, because they are outdated or surplus. They are left by an
 * interrupted removal or by two concurrent runs.
 */
export function destroyUnjoined(planner: RoundPlanner): void {
  const leaving = new Set(planner.history.removals.flatMap(({ names }) => expandRanges([names])));
  for (const group of planner.groups.filter(({ role }) => role !== 'none')) {
    const members = planner.of(group);
    const unjoined = members.filter(
      ({ node, machine }) => node === null && machine !== 'unknown' && machine !== 'ordered',
    );
    const isOld = (member: ObservedMember): boolean => outdatedReason(group, member) !== null;
    const isFull = members.length - members.filter(({ node }) => node === null).length >= maxNodes(planner, group);
    const removed =
      planner.managerPlanner === null
        ? []
        : unjoined.filter((member) => isFull || isOld(member) || leaving.has(member.name));
    planner.list.add(
      'destroy',
      namesOf(removed.filter((member) => planner.mayDestroy(group, member))),
      'not in the swarm and not needed',
    );
  }
}

/** Removes surplus workers. Outdated ones stay until their replacements have proved healthy. */
export function trimWorkers(planner: RoundPlanner): void {
  for (const group of planner.groups) {
    const members = planner.of(group).filter(({ machine }) => machine !== 'ordered');
    const surplus = members.length - group.count;
    if (group.role === 'manager' || surplus <= 0) continue;
    if (group.leaving !== undefined) {
      // A node that has received data since the decision stays, and no other node is removed instead.
      const chosen = members.filter(({ name, dataRisk }) => group.leaving?.includes(name) && dataRisk === undefined);
      planner.remove(group, chosen.slice(0, surplus), `scale ${group.name} down to ${group.count}`);
      continue;
    }
    const old = members.filter((member) => outdatedReason(group, member) !== null);
    const fresh = members.filter((member) => outdatedReason(group, member) === null);
    const unsettled = fresh.filter((member) => !planner.isSettled(member, group));
    if (old.length > 0 && fresh.length <= group.count && unsettled.length > 0) {
      awaitSettled(planner, group, unsettled);
      continue;
    }
    const isHealthy = (member: ObservedMember): boolean => planner.health(member, group).state === 'healthy';
    const removed = chooseForRemoval(
      group,
      members.filter((member) => !planner.isVoter(member)),
      surplus,
      isHealthy,
    );
    planner.remove(
      group,
      removed,
      old.length > 0 && group.count > 0 ? 'replaced by new machines' : `scale ${group.name} down to ${group.count}`,
    );
  }
}

/** Reports autoscaled groups that keep the cluster above a limit, after the limit was lowered or a price rose. */
export function reportExceededLimits(planner: RoundPlanner): void {
  const { desired } = planner;
  const sizeOf = (group: Group): number => Math.min(group.count, planner.of(group).length);
  const grown = planner.groups.filter((group) => group.autoscale && sizeOf(group) > group.autoscale.min);
  const hasTooMany = desired.groups.reduce((sum, group) => sum + sizeOf(group), 0) > desired.machinesMax;
  if (grown.length === 0 || (!hasTooMany && isAffordable(desired, sizeOf))) return;
  const why = `the cluster exceeds limits.${hasTooMany ? 'machines' : 'price'}`;
  for (const group of grown)
    planner.wait(
      group.name,
      `${why}; raise the limit, or set autoscale.max below ${sizeOf(group)}`,
      null,
      'belt group ls',
    );
}

/** Plans one wave of an update: the canary first, then batches. A wave starts when earlier ones are healthy. */
export function updateWorkers(planner: RoundPlanner): void {
  for (const group of planner.groups) {
    const members = planner.of(group);
    if (group.role === 'manager' || members.length !== group.count) continue;
    const old = members.filter((member) => outdatedReason(group, member) !== null);
    if (old.length === 0) continue;
    const unsettled = members.filter((member) => !old.includes(member) && !planner.isSettled(member, group));
    if (unsettled.length > 0) {
      awaitSettled(planner, group, unsettled);
      continue;
    }
    const { canary, parallel, surge } = group.update;
    const wave = Math.min(old.length, old.length === members.length ? canary : parallel);
    const [first] = old;
    const why = first === undefined ? '' : (outdatedReason(group, first) ?? '');
    const extra = Math.min(wave, surge);
    // Without a free name or room in the limits, old machines are removed first, as with no surge.
    if (extra > 0 && hasRoomForSuccessor(planner, group)) {
      const staying = members.filter((member) => !old.includes(member));
      planMachines(planner, group, staying, extra, `${old.length} ${old.length === 1 ? 'is' : 'are'} ${why}`);
      continue;
    }
    if (waitsForCapacity(planner, group)) continue;
    const isHealthy = (member: ObservedMember): boolean => planner.health(member, group).state === 'healthy';
    planner.remove(group, chooseForRemoval(group, old, wave, isHealthy), `${why}; will be replaced`);
  }
}

function awaitSettled(planner: RoundPlanner, { name, update }: Group, unsettled: readonly ObservedMember[]): void {
  const seconds = update.healthyForMs / 1000;
  planner.wait(
    name,
    `${compressNames(namesOf(unsettled))}: must stay healthy for ${seconds}s before old machines are removed`,
    unsettled.every(({ outage }) => outage === 'ongoing') ? null : 5_000,
  );
}
