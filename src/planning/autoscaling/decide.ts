/**
 * One autoscaling decision: replica counts, group sizes, and the services that move to new nodes.
 *
 * Each check of the controller makes one decision from its first observation and the agents' metrics. It changes
 * replica counts directly. For groups it only stores a target in the `autoscaling` record: `withSizes()` puts that in
 * place of `count`, and the ordinary rounds do the rest. A node counts towards the target until it has left, so only
 * the check that chose it can remove it. A deployment that lacks capacity releases the lease as it does for a long
 * migration, and either it or the controller grows the group.
 *
 * Tasks that fit on no node grow the cheapest group that can run them, by their reservations, constraints, platforms,
 * host ports and `max_replicas_per_node`, and the global services. Machines that are starting or being replaced count
 * as capacity. CPU use outside tasks counts only up to the tasks' own use, so a backup on an idle node adds no machine.
 *
 * A service with several tasks on a busy node moves by getting extra replicas until they run, even beyond its `max`.
 * Docker then removes as many from the fullest nodes. Any other service gets a rolling restart. If the removal of a
 * node fails or is interrupted, the next check activates the node again and doubles the delay.
 *
 * Pure.
 */
import { compressNames } from '../../range/compress.ts';
import type { Group } from '../groups/group.ts';
import { refusedMs } from '../groups/machines.ts';
import type { DesiredState, History, ObservedState } from '../groups/observed-state.ts';
import { whyUnavailable } from '../groups/outages.ts';
import { listSome } from '../volumes/messages.ts';
import { Capacity, demandOf, type LimitCheck } from './growth.ts';
import { replicaPolicy } from './labels.ts';
import { Pool } from './pool.ts';
import { planReplicas, type ReplicaChange, whyNotScalable } from './replicas.ts';
import { spareNodes } from './shrink.ts';
import { membersOf } from './sizes.ts';
import { isPending, type Snapshot, sum } from './snapshot.ts';
import { type Move, NEW_NODE_MS, planMoves } from './spread.ts';
import { followTrend, type ScalingState, type Trend } from './state.ts';
import { isAffordable } from '../groups/prices.ts';

/** How long the measured use must stay high before a group grows. */
const GROW_AFTER_MS = 120_000;
/** Trends start again after this long without a check. */
const GAP_MS = 900_000;
/** The precision of `checkedAt`, which saves a write in most checks. */
const CHECKED_MS = 120_000;
/** Limits the delay after failed removals. */
const DOUBLINGS_MAX = 7;
/** Limits the lists in the stored state. */
const LISTED_MAX = 100;

export interface ScalingInput {
  readonly desired: DesiredState;
  readonly observed: ObservedState;
  readonly history: History;
  readonly snapshot: Snapshot;
  /** The result of `settleSizes()`. */
  readonly state: ScalingState;
  readonly now: number;
  /** The interval between checks. */
  readonly everyMs: number;
  /** The names of nodes and the IDs of services that turned out to have data, or could not be inspected. */
  readonly kept: ReadonlySet<string>;
}

export interface Resize {
  readonly group: Group;
  readonly from: number;
  readonly to: number;
  readonly leaving: readonly string[];
  readonly why: string;
}

export interface ScalingDecision {
  readonly state: ScalingState;
  readonly replicas: readonly ReplicaChange[];
  readonly resizes: readonly Resize[];
  readonly moves: readonly Move[];
  /** The groups whose new machines some tasks wait for. */
  readonly awaited: readonly string[];
}

export function decideScaling(input: ScalingInput): ScalingDecision {
  const { snapshot, state, now, history } = input;
  const { pools, capacity } = capacityOf(input);
  const unplaceable = placePending(snapshot, capacity);
  const isRecent = now - state.checkedAt <= Math.max(GAP_MS, 3 * input.everyMs);
  const { replicas, trends, problems } = scaleServices(input, isRecent ? state.trends : {}, capacity);
  const changing = new Set([...input.kept, ...replicas.map(({ service }) => service.id)]);
  // A decision that covers only services confirms no group's trend.
  const groups: ScalingState['groups'] = Object.fromEntries(
    Object.entries(state.groups).map(([name, group]) => [name, { ...group, trend: undefined }]),
  );
  const resizes: Resize[] = [];
  const moves: Move[] = [];
  for (const pool of pools) {
    const { group, before, shape } = pool;
    const isPaused = Object.hasOwn(history.paused, group.name);
    const { trend, resize } = isPaused ? {} : scaleGroup(input, pool, isRecent ? before.trend : undefined, capacity);
    const leaving = [...(resize?.leaving ?? [])];
    groups[group.name] = { ...before, target: (resize?.to ?? before.target) + leaving.length, leaving, trend, shape };
    if (resize !== undefined) resizes.push(resize);
    else if (!isPaused && pool.members.every(({ node }) => node !== null))
      moves.push(...planMoves(pool, snapshot, state, changing, now));
    for (const { service } of moves) changing.add(service.id);
    if (pool.obstacle !== null) problems[`group/${group.name}`] = cannotGrow(pool);
  }
  const hasTrends = Object.keys(trends).length > 0 || Object.values(groups).some(({ trend }) => trend !== undefined);
  const next = {
    ...state,
    groups,
    trends,
    moved: Object.fromEntries(Object.entries(state.moved).filter(([, at]) => now - at < NEW_NODE_MS)),
    checkedAt: hasTrends && Math.abs(now - state.checkedAt) >= CHECKED_MS ? now : state.checkedAt,
    problems: Object.fromEntries(Object.entries(problems).slice(-LISTED_MAX)),
    unplaceable: unplaceable.slice(0, LISTED_MAX),
  };
  return { state: next, replicas, resizes, moves, awaited: awaitedOf(pools) };
}

/** Grows groups for the pending tasks of some services, but only if all of those tasks then fit. */
export function decideCapacity(
  input: ScalingInput,
  services: readonly string[],
): Pick<ScalingDecision, 'state' | 'resizes' | 'awaited'> | { readonly refused: string } {
  const { snapshot, state } = input;
  const { pools, capacity } = capacityOf(input);
  const own = { ...snapshot, services: snapshot.services.filter(({ id }) => services.includes(id)) };
  if (placePending(own, capacity).length > 0) {
    const reasons = pools.filter(({ obstacle }) => obstacle !== null).map(cannotGrow);
    return { refused: reasons.join('. ') || 'No group grows, because a new machine could not run the pending tasks' };
  }
  const grown = pools.filter(({ added }) => added > 0);
  const groups = { ...state.groups };
  for (const { group, before, target } of grown) groups[group.name] = { ...before, target, trend: undefined };
  return { state: { ...state, groups }, resizes: grown.map(growthForTasks), awaited: awaitedOf(pools) };
}

const cannotGrow = ({ group, obstacle }: Pool): string => `Group ${group.name} requires more machines, but ${obstacle}`;

const awaitedOf = (pools: readonly Pool[]): string[] =>
  pools.filter(({ future }) => future.bins.length > 0).map(({ group }) => group.name);

const resizeOf = ({ group, before }: Pool, to: number, why: string, leaving: readonly string[] = []): Resize => ({
  group,
  from: before.target,
  to,
  leaving,
  why,
});

const growthForTasks = (pool: Pool): Resize =>
  resizeOf(pool, pool.target, `tasks of ${listSome([...pool.waiting])} fit on no node`);

function capacityOf(input: ScalingInput): { readonly pools: Pool[]; readonly capacity: Capacity } {
  const { desired, observed, history, snapshot, state } = input;
  const pools: Pool[] = [];
  const blocked = new Map<Group, string>();
  const sizes = new Map<string, number>();
  let machines = 0;
  for (const group of desired.groups) {
    const [members, before] = [membersOf(group, observed, history), state.groups[group.name]];
    const retained = sum(group.names, (name) => Number(observed.members.has(name))) - members.length;
    const size = Math.max(members.length, before?.target ?? group.count);
    machines += size + (desired.hasMachineLimit === true ? retained : 0);
    sizes.set(group.name, size + retained);
    if (!group.autoscale || before === undefined) continue;
    const isDown = (region: string): boolean => whyUnavailable(group, region, observed.outages) !== undefined;
    pools.push(new Pool(group, group.autoscale, before, members, snapshot, isDown));
    const why = whyBlocked(input, group, isDown);
    if (why !== null) blocked.set(group, why);
  }
  const exceeded: LimitCheck = (grown) => {
    if (machines + sum(pools, ({ added }) => added) >= desired.machinesMax) return 'limits.machines';
    const sizeOf = ({ name }: Group): number =>
      (sizes.get(name) ?? 0) +
      (pools.find(({ group }) => group.name === name)?.added ?? 0) +
      Number(name === grown.name);
    return isAffordable(desired, sizeOf) ? null : 'limits.price';
  };
  return { pools, capacity: new Capacity(snapshot, pools, exceeded, blocked) };
}

function whyBlocked({ history, now }: ScalingInput, group: Group, isDown: (region: string) => boolean): string | null {
  if (Object.hasOwn(history.paused, group.name)) return 'it is paused';
  if (group.withdrawn !== undefined) return 'its size or image is no longer offered';
  if (group.regions.every(isDown)) return 'its provider is unavailable';
  const rules = { now, attended: false, force: false };
  const isFull = group.regions.every((region) => isDown(region) || refusedMs({ history, rules }, group, region) > 0);
  return isFull ? 'its cloud has no capacity' : null;
}

/** Places the largest tasks first. Returns one task of each service that no machine would help. */
function placePending({ services, tasks }: Snapshot, capacity: Capacity): string[] {
  return services
    .toSorted((a, b) => b.reserves.memory - a.reserves.memory || b.reserves.cpus - a.reserves.cpus)
    .flatMap((service) => {
      const pending = tasks.get(service.id)?.filter(isPending) ?? [];
      // If a task seems to fit on an existing node, Docker is about to place it or has a reason that belt cannot see.
      return (
        pending.find(({ reason }) => reason.includes('missing plugin') || capacity.claim(service) !== 'new')?.id ?? []
      );
    });
}

function scaleServices(
  { snapshot, now, kept }: ScalingInput,
  before: ScalingState['trends'],
  capacity: Capacity,
): Pick<ScalingState, 'trends' | 'problems'> & Pick<ScalingDecision, 'replicas'> {
  const replicas: ReplicaChange[] = [];
  const trends: Record<string, Trend> = {};
  const problems: Record<string, string> = {};
  for (const service of snapshot.services) {
    const policy = replicaPolicy(service.labels);
    if (policy === null) continue;
    const report = (why: string): void => {
      problems[`service/${service.name}`] = `Service ${service.name} does not scale: ${why}`.slice(0, 300);
    };
    const refusal = whyNotScalable(service);
    if (typeof policy === 'string' || refusal !== null) {
      report(refusal ?? String(policy));
      continue;
    }
    const { trend, change } = planReplicas(service, policy, snapshot, before[service.id], now);
    let to = service.replicas;
    if (change !== undefined && kept.has(service.id)) report('its tasks may store data in anonymous volumes');
    else if (change !== undefined) {
      // Replicas that stay pending would make the service unhealthy, and fail its next deployment.
      while (to < change.to && capacity.claim(service) !== null) to += 1;
      to = Math.min(to, change.to);
      if (to === service.replicas) report('no node can run another task');
      else replicas.push({ ...change, to });
    }
    if (trend !== undefined && to === service.replicas) trends[service.id] = trend;
  }
  return { replicas, trends, problems };
}

function scaleGroup(
  { now, kept }: ScalingInput,
  pool: Pool,
  before: Trend | undefined,
  capacity: Capacity,
): { readonly trend?: Trend | undefined; readonly resize?: Resize } {
  if (pool.added > 0) return { resize: growthForTasks(pool) };
  const { target, policy, members, hosts } = pool;
  const demand = demandOf(pool);
  if (demand !== null) {
    const trend = followTrend(before, target, target + demand.more, now);
    if (trend === undefined || now - trend.since < GROW_AFTER_MS) return { trend };
    while (pool.target < trend.to) if (!capacity.add(pool)) break;
    return pool.target === target ? { trend } : { resize: resizeOf(pool, pool.target, demand.why) };
  }
  if (pool.waiting.size > 0 || hosts.some(({ measured }) => measured === null)) return {};
  const spare = pool.isSteady ? spareNodes(pool, capacity.nodes, kept, now) : [];
  const isOverordered = members.length < target && demandOf({ hosts, policy, coming: 0 }) === null;
  const wanted = isOverordered ? Math.max(policy.min, members.length) : target - spare.length;
  const trend = followTrend(before, target, wanted, now);
  if (
    trend === undefined ||
    now - trend.since < policy.downAfterMs * 2 ** Math.min(DOUBLINGS_MAX, pool.before.failures ?? 0)
  )
    return { trend };
  const leaving = spare.slice(0, target - trend.to);
  const why = isOverordered
    ? 'its missing machines are no longer required'
    : `the other nodes can run the tasks of ${compressNames(leaving)} below ${policy.cpu}% CPU and ${policy.memory}% memory`;
  return { resize: resizeOf(pool, trend.to, why, leaving) };
}
