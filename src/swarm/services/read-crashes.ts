/** Reads the task history that reveals crash loops, at a bounded cost. */
import * as v from 'valibot';

import { loopingTasks } from '../../planning/docker/crash-loop.ts';
import { ApiTask, filtered, isJob } from '../../planning/docker/objects.ts';
import type { EngineGet, ServiceCount } from '../../swarm-agent/engine/service-counts.ts';

/**
 * Up to `tasks` in the cluster, the whole history is read. Above that, only that of the smallest services, because a
 * large service in a loop almost always lacks a task.
 */
const LIMITS = { tasks: 500, replicas: 10, services: 100 } as const;
const ENDED = { 'desired-state': ['shutdown'] };

async function readHistory(get: EngineGet, services: readonly ServiceCount[]): Promise<ApiTask[]> {
  const total = services.reduce((sum, { desired }) => sum + desired, 0);
  if (total === 0) return [];
  if (total <= LIMITS.tasks) return get(filtered('/tasks', ENDED), v.array(ApiTask));

  const ids = services
    .filter(({ desired }) => desired <= LIMITS.replicas)
    .toSorted((a, b) => a.desired - b.desired)
    .slice(0, LIMITS.services)
    .map(({ service }) => service.ID);
  return ids.length === 0 ? [] : get(filtered('/tasks', { ...ENDED, service: ids }), v.array(ApiTask));
}

/** The last crash of each slot that is in a loop, by the name of its service. */
export async function readCrashLoops(get: EngineGet, all: readonly ServiceCount[]): Promise<Map<string, ApiTask[]>> {
  const services = all.filter(({ service, desired }) => desired > 0 && !isJob(service.Spec));
  const history = Map.groupBy(await readHistory(get, services), ({ ServiceID }) => ServiceID);
  const now = Date.now();
  return new Map(
    services.map(({ name, service }) => [name, loopingTasks(service, history.get(service.ID) ?? [], now)]),
  );
}
