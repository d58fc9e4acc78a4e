/** Decides a service's replica count from the CPU use of its tasks. Pure. */
import { isCronjob } from '../docker/jobs.ts';
import type { Service } from '../tasks/workload.ts';
import { clamp, type ReplicaPolicy } from './labels.ts';
import { hasLocalData, type Snapshot, sum } from './snapshot.ts';
import { followTrend, highMark, lowMark, type Trend } from './state.ts';

/** Long enough to ignore the CPU that a task uses to start. */
const UP_AFTER_MS = 30_000;

export interface ReplicaChange {
  readonly service: Service;
  readonly to: number;
  readonly why: string;
}

export function whyNotScalable(service: Service): string | null {
  if (service.mode !== 'replicated' || isCronjob(service.labels)) return 'only replicated services can scale';
  return hasLocalData(service) ? 'it stores data on its node' : null;
}

export function planReplicas(
  service: Service,
  policy: ReplicaPolicy,
  { tasks, usage }: Snapshot,
  before: Trend | undefined,
  now: number,
): { readonly trend?: Trend | undefined; readonly change?: ReplicaChange } {
  const { replicas, updating, cpuLimit } = service;
  // An operator has stopped the service, or a change would replace the specification that Docker rolls back to.
  if (replicas === 0 || updating) return {};
  if (clamp(replicas, policy) !== replicas)
    return { change: { service, to: clamp(replicas, policy), why: `its range is ${policy.min} to ${policy.max}` } };
  const placed = (tasks.get(service.id) ?? []).filter(({ node }) => node !== null);
  const rates = placed.flatMap(({ id, state }) => (state === 'running' ? (usage.get(id)?.cpuPercent ?? []) : []));
  if (rates.length === 0) return {};
  const load = sum(rates, (rate) => rate) / (cpuLimit ? cpuLimit / 1e9 : 1);
  let wanted = replicas;
  // A task without metrics counts as idle for scaling up, and prevents scaling down.
  if (load > highMark(policy.cpu) * replicas)
    wanted = Math.min(Math.ceil(load / policy.cpu), Math.max(2 * replicas, replicas + 4));
  else if (rates.length === placed.length && load <= policy.cpu * rates.length)
    wanted = Math.min(replicas, Math.ceil(load / lowMark(policy.cpu)));
  const trend = followTrend(before, replicas, clamp(wanted, policy), now);
  if (trend === undefined || now - trend.since < (trend.direction === 'up' ? UP_AFTER_MS : policy.downAfterMs))
    return { trend };
  const why = `its tasks use ${Math.round(load / rates.length)}% CPU, and the target is ${policy.cpu}%`;
  return { trend, change: { service, to: trend.to, why } };
}
