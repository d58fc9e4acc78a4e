/** Stages for machines of any role: create, join and label. Pure. */
import { compressNames } from '../../range/compress.ts';
import type { Group } from './group.ts';
import { outdatedReason, nextRegions } from './regions.ts';
import type { RoundPlanner } from './round-planner.ts';
import type { Failure, RoundPolicy, ObservedMember } from './observed-state.ts';
import { isPlain, lacksSetup } from './setup-state.ts';
import { evictionBudget, evictionsOf } from './evictions.ts';
import { whyUnavailable } from './outages.ts';
import { addAmounts, costAt, exceededLimit, isAffordable, priceAt } from './prices.ts';
import { maxNodes } from './positions.ts';
import { isAgentReady } from '../nodes/liveness.ts';

/** The retry backoff in ms. It starts at `first` and doubles up to `max`. */
const BACKOFF_MS = { first: 60_000, max: 3_600_000 } as const;
/** The number of consecutive failures after which an attended run reports the failure instead of waiting. */
const MAX_ATTEMPTS = 2;

/** Returns the remaining backoff of a failure. 0 if it has expired, or an operator has confirmed a retry since. */
function backoffMs({ at, times }: Failure, { now, attended, since = now }: RoundPolicy): number {
  if (attended && at < since) return 0;
  return Math.max(0, at + Math.min(BACKOFF_MS.max, BACKOFF_MS.first * 2 ** (times - 1)) - now);
}

/** Creates the missing machines of all groups at once. */
export function createMissing(planner: RoundPlanner): void {
  const { managerPlanner, managers } = planner;
  const isFirst = (group: Group): boolean => managerPlanner === null && group === managers;
  for (const group of planner.groups.toSorted((a, b) => Number(isFirst(b)) - Number(isFirst(a)))) {
    const members = planner.of(group);
    const missing = group.count - members.length;
    if (missing > 0) planMachines(planner, group, members, missing, `${members.length} of ${group.count} exist`);
    // Workers would be billed without a swarm to join.
    if (isFirst(group) && Object.keys(planner.places).length < missing) return;
  }
}

/** Returns the group's remaining backoff for a region without capacity or an unavailable engine version. */
export function refusedMs(
  { history, rules }: Pick<RoundPlanner, 'history' | 'rules'>,
  group: Group,
  region: string,
): number {
  const refusal = history.refusals[`${group.name} ${region}`];
  return refusal === undefined ? 0 : backoffMs(refusal, rules);
}

/** Call when the group requires a new machine. Pauses the group and returns true if its size or image is withdrawn. */
export function pauseIfWithdrawn(planner: RoundPlanner, group: Group): boolean {
  if (group.withdrawn === undefined) return false;
  planner.pause(group, `cannot create a machine until its size or image is changed: ${group.withdrawn}`);
  return true;
}

/** Whether a region of the group recently had no capacity. Then no machine that needs a replacement is removed. */
export function waitsForCapacity(planner: RoundPlanner, group: Group): boolean {
  if (pauseIfWithdrawn(planner, group)) return true;
  const full = group.regions.filter((region) => reportNoCapacity(planner, group, region));
  return full.length > 0;
}

/** Whether the region is in backoff or its provider is unavailable. If so, reports that once. */
function reportNoCapacity(planner: RoundPlanner, group: Group, region: string): boolean {
  const unavailable = whyUnavailable(group, region, planner.observed.outages);
  if (unavailable !== undefined) {
    const why = `cannot create machines in ${region}: ${unavailable}`;
    if (!planner.waits.some((one) => one.group === group.name && one.why === why)) planner.wait(group.name, why, null);
    return true;
  }
  const forMs = refusedMs(planner, group, region);
  const why = `no capacity in ${region}: ${planner.history.refusals[`${group.name} ${region}`]?.why}`;
  if (forMs > 0 && !planner.waits.some((one) => one.group === group.name && one.why === why))
    planner.wait(group.name, why, planner.rules.attended ? null : forMs);
  return forMs > 0;
}

/** Returns up to `more` unused names, as far as the limits allow. */
function freeNames(planner: RoundPlanner, group: Group, more: number): string[] {
  const allowed = Math.min(more, headroom(planner, group));
  const free: string[] = [];
  for (const name of group.names) {
    if (free.length === allowed) break;
    if (isFree(planner, group, name)) free.push(name);
  }
  return free;
}

/** Whether a new machine of the group may have this name. */
function isFree({ observed }: RoundPlanner, { outdated }: Group, name: string): boolean {
  return !observed.members.has(name) && !outdated.has(name);
}

/** Whether the group has a free name, and the limits allow one more of its machines on top of all declared ones. */
export function hasRoomForSuccessor(planner: RoundPlanner, group: Group): boolean {
  const { desired } = planner;
  const machines = desired.groups.reduce((sum, { count }) => sum + count, 1);
  return (
    machines <= desired.machinesMax &&
    isAffordable(desired, (one) => one.count + Number(one === group)) &&
    group.names.some((name) => isFree(planner, group, name))
  );
}

/** Plans new machines for the group, as far as names, regions and limits allow. `members` are those that stay. */
export function planMachines(
  planner: RoundPlanner,
  group: Group,
  members: readonly ObservedMember[],
  wanted: number,
  why: string,
): void {
  // Lost machines use the budget. Otherwise a cloud that keeps reclaiming them would be asked endlessly.
  const lost = recentlyLost(planner, group).slice(0, wanted);
  const others = wanted - lost.length;
  const more =
    others +
    (lost.length === 0
      ? 0
      : Math.min(lost.length, group.spot ? evictionBudget(planner, group) : planner.budget(group)));
  if (more === 0 || pauseIfWithdrawn(planner, group)) return;
  const isFull = (region: string): boolean => reportNoCapacity(planner, group, region);
  const free = freeNames(planner, group, more);
  if (free.length < more && !planner.waits.some((one) => one.group === group.name))
    planner.wait(
      group.name,
      `no free names for ${more - free.length} more machines; extend the group's names range`,
      null,
    );
  const regions = withinPrice(planner, group, nextRegions(group, members, free.length, isFull));
  const names = free.slice(0, regions.length);
  for (const [at, name] of names.entries()) planner.places[name] = regions[at] ?? '';
  if (lost.length > 0)
    planner.spend(group.spot ? evictionsOf(group) : group, lost.slice(0, Math.max(0, names.length - others)));
  planner.spending = addAmounts([planner.spending, costAt(group, regions)]);
  const where = [...new Set(regions)].join(', ');
  planner.list.add('create', names, `${why}; create in ${where}`);
}

/** Returns the machines that recently disappeared before joining. Their successors count as replacements. */
function recentlyLost({ observed, rules }: RoundPlanner, { names, heal }: Group): string[] {
  const recentMs = rules.attended ? rules.now - (rules.since ?? rules.now) : heal.windowMs;
  return names.filter((name) => (observed.lost?.get(name) ?? Number.POSITIVE_INFINITY) < recentMs);
}

/** Returns how many more machines `limits.machines` allows. */
function headroom(planner: RoundPlanner, group: Group): number {
  const { machinesMax, groups } = planner.desired;
  const ordered = Object.keys(planner.places).length;
  const retained = planner.desired.hasMachineLimit === true ? planner.retained.length : 0;
  const machines = groups.reduce((sum, one) => sum + planner.of(one).length, ordered + retained);
  if (machines >= machinesMax)
    planner.wait(group.name, `the limit of ${machinesMax} machines is reached (limits.machines)`, null);
  return Math.max(0, machinesMax - machines);
}

/** Returns the regions of those new machines that `limits.price` allows. */
function withinPrice(planner: RoundPlanner, group: Group, regions: readonly string[]): string[] {
  const { desired, retained, spending } = planner;
  let total = addAmounts([
    spending,
    ...retained.map((one) => costAt(one.group, [one.member.place])),
    ...desired.groups.map((one) =>
      costAt(
        one,
        planner.of(one).map(({ place }) => place),
      ),
    ),
  ]);
  const reached = new Set<string>();
  const allowed = regions.filter((region) => {
    const { currency, perHour } = priceAt(group, region);
    const amount = (total[currency] ?? 0) + (perHour ?? 0);
    const limit = perHour ? exceededLimit(desired, currency, amount) : null;
    if (limit === null) total = { ...total, [currency]: amount };
    else reached.add(limit);
    return limit === null;
  });
  for (const limit of reached)
    planner.wait(group.name, `the price limit of ${limit} per hour is reached (limits.price)`, null);
  return allowed;
}

/** Joins running machines as workers. Managers are promoted later. */
export function joinWorkers(planner: RoundPlanner): void {
  if (planner.managerPlanner === null) return;
  const joining: string[] = [];
  const labelled: string[] = [];
  for (const group of planner.groups.filter(({ count }) => count > 0)) {
    const names = withoutBootstrapping(planner, group, joiners(planner, group))
      .filter((member) => !lacksSetup(group, member))
      .map(({ name }) => name);
    joining.push(...names);
    if (Object.keys(group.labels).length > 0) labelled.push(...names);
    awaitStarting(planner, group);
  }
  planner.list
    .add('join', joining, 'bootstrap and join the swarm', { as: 'worker' })
    .add('label', labelled, 'apply the labels from the cluster file');
}

/** Records a wait for the group's machines that are still starting. */
export function awaitStarting(planner: RoundPlanner, group: Group): void {
  const pending = planner
    .of(group)
    .filter(({ machine, node }) => ['coming', 'ordered'].includes(machine) && node === null);
  if (pending.length > 0) planner.waitForBoot(group.name, namesOf(pending));
}

/** Returns the group's running machines that are to become nodes. */
export function joiners(planner: RoundPlanner, group: Group): ObservedMember[] {
  const members = planner.of(group);
  const nodes = members.filter(({ node }) => node !== null).length;
  // Surplus machines do not join, because they would only be removed again.
  const max = maxNodes(planner, group) - nodes;
  const ready = members.filter(
    (member) =>
      !isPlain(group, member) &&
      member.machine === 'there' &&
      member.node === null &&
      !isInBackoff(planner, group, member),
  );
  return ready.slice(0, Math.max(0, max));
}

/** Returns the members that are not being bootstrapped in the background, and records a wait for the others. */
export function withoutBootstrapping(
  planner: RoundPlanner,
  { name: group }: Group,
  members: readonly ObservedMember[],
): ObservedMember[] {
  const busy = members.filter(({ isBootstrapping }) => isBootstrapping === true);
  if (busy.length > 0)
    planner.waits.push({ group, why: `bootstrapping ${namesOf(busy)}`, forMs: 15_000, next: null, isBootstrap: true });
  return members.filter(({ isBootstrapping }) => isBootstrapping !== true);
}

/** Whether a machine that failed to join is in backoff. During an update, repeated failures pause the group. */
function isInBackoff(planner: RoundPlanner, group: Group, { name }: ObservedMember): boolean {
  const { history, rules } = planner;
  const failure = history.troubles[name];
  if (failure === undefined) return false;
  const why = `${name} failed to join the swarm: ${failure.why}`;
  if (planner.of(group).some((member) => outdatedReason(group, member) !== null) && failure.times >= MAX_ATTEMPTS) {
    if (planner.pauses[group.name] === undefined) planner.pause(group, why);
    return true;
  }
  const forMs = backoffMs({ ...failure, times: Math.max(1, failure.times - 1) }, rules);
  const isInBackoff = failure.times >= MAX_ATTEMPTS && forMs > 0;
  if (isInBackoff) planner.wait(group.name, why, rules.attended ? null : forMs);
  return isInBackoff;
}

/** Sets the labels that the file declares, and removes those that it no longer declares. */
export function syncLabels(planner: RoundPlanner): void {
  for (const group of planner.groups) {
    const { labels, unlabels } = group;
    const wrong = planner.of(group).filter(({ node }) => {
      if (node == null || !isAgentReady(node)) return false;
      const differs = Object.entries(labels).some(([key, value]) => node.labels[key] !== value);
      return differs || unlabels.some((key) => Object.hasOwn(node.labels, key));
    });
    const assignments = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
    planner.list.add(
      'label',
      wrong.map(({ name }) => name),
      [...assignments, ...unlabels.map((key) => `remove ${key}`)].join(', '),
    );
  }
}

function namesOf(members: readonly ObservedMember[]): string {
  return compressNames(members.map(({ name }) => name));
}
