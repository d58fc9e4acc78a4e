/** Reads the task history that reveals crash loops, at a bounded cost. */
import * as v from 'valibot';

import { loopingTasks } from '../../planning/docker/crash-loop.ts';
import { ApiTask, filtered, isJob } from '../../planning/docker/objects.ts';
import { type EngineGet, type ServiceCount, tasksBy } from '../../swarm-agent/engine/service-counts.ts';
import { isBeltError } from '../../errors.ts';

/**
 * Up to `tasks` in the cluster, the whole history is read. Above that, only that of the smallest services, because a
 * large service in a loop almost always lacks a task.
 */
const LIMITS = { tasks: 500, replicas: 10, services: 100 } as const;
const ENDED = { 'desired-state': ['shutdown'] };

/** The last crash of each slot that is in a loop, by the name of its service. Null if the history was not read. */
type CrashLoops = Map<string, ApiTask[] | null>;

const tasksOf = (services: readonly ServiceCount[]): number => services.reduce((sum, { desired }) => sum + desired, 0);

/** A service with more tasks than the limit gets a batch of its own. */
function inBatches(services: readonly ServiceCount[]): ServiceCount[][] {
  const batches: ServiceCount[][] = [];
  for (const service of services) {
    const last = batches.at(-1);
    if (last && last.length < LIMITS.services && tasksOf(last) + service.desired <= LIMITS.tasks) last.push(service);
    else batches.push([service]);
  }
  return batches;
}

/** `isThorough` also reads the services beyond the limits, until a request fails. */
export async function readCrashLoops(
  get: EngineGet,
  all: readonly ServiceCount[],
  { isThorough = false } = {},
): Promise<CrashLoops> {
  const services = all
    .filter(({ service, desired }) => desired > 0 && !isJob(service.Spec))
    .toSorted((a, b) => a.desired - b.desired);
  const isSmall = tasksOf(services) <= LIMITS.tasks;
  const loops: CrashLoops = new Map(services.map(({ name }) => [name, null]));

  const read = async (batch: readonly ServiceCount[]): Promise<void> => {
    const ids = batch.map(({ service }) => service.ID);
    const ended = isSmall ? get(filtered('/tasks', ENDED), v.array(ApiTask)) : tasksBy(get, 'service', ids, ENDED);
    const history = Map.groupBy(await ended, ({ ServiceID }) => ServiceID);
    for (const { name, service } of batch)
      loops.set(name, loopingTasks(service, history.get(service.ID) ?? [], Date.now()));
  };

  const first = isSmall
    ? services
    : services.filter(({ desired }) => desired <= LIMITS.replicas).slice(0, LIMITS.services);
  if (first.length > 0) await read(first);
  if (!isThorough) return loops;

  try {
    for (const batch of inBatches(services.slice(first.length))) await read(batch);
  } catch (error) {
    // A history that is too long to read does not mean that Docker is down.
    if (!isBeltError(error)) throw error;
  }
  return loops;
}
