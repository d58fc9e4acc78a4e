/** Rebalances a service by forcing a rolling update with the service's own update settings. */
import * as v from 'valibot';

import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { awaitWorkload, type WaitOptions } from './await-tasks.ts';
import { updateService } from '../services/service-update.ts';
import type { Swarm } from '../client/swarm.ts';
import { INTERRUPTIONS_MAX, wasInterrupted } from '../../planning/docker/health.ts';
import { ApiTask, filtered } from '../../planning/docker/objects.ts';

/**
 * Forces an update and waits until Docker has replaced every task. Rejects with `timeout`, or with `engine` if the
 * update is paused or rolled back because new tasks fail. An update that Docker has interrupted itself is repeated.
 */
export async function rebalanceService(
  swarm: Pick<Swarm, 'engine'>,
  service: { readonly id: string; readonly name: string },
  waitOptions: WaitOptions,
  report: (note: string) => void,
): Promise<void> {
  const excused = new Set<string>();
  for (;;) {
    try {
      return await replaceTasks(swarm, service, waitOptions, report);
    } catch (error) {
      if (!isBeltError(error, 'engine') || excused.size >= INTERRUPTIONS_MAX) throw error;

      const task = await lastFailure(swarm, service.id).catch(() => undefined);
      if (task === undefined || !wasInterrupted(task) || excused.has(task.ID)) throw error;
      excused.add(task.ID);
    }
  }
}

async function lastFailure(swarm: Pick<Swarm, 'engine'>, id: string): Promise<ApiTask | undefined> {
  const answer = await swarm.engine({ method: 'GET', path: filtered('/tasks', { service: [id] }) });
  return v
    .parse(v.array(ApiTask), answer)
    .toSorted((a, b) => Date.parse(a.Status.Timestamp) - Date.parse(b.Status.Timestamp))
    .findLast(({ Status }) => /^(failed|rejected|complete)$/.test(Status.State));
}

async function replaceTasks(
  swarm: Pick<Swarm, 'engine'>,
  { id, name }: { readonly id: string; readonly name: string },
  waitOptions: WaitOptions,
  report: (note: string) => void,
): Promise<void> {
  await updateService(swarm, id, (spec) => ({
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: (spec.TaskTemplate.ForceUpdate ?? 0) + 1 },
  })).catch((error: unknown) => {
    if (!isBeltError(error, 'engine')) throw error;
    throw new BeltError('engine', `Failed to rebalance service ${name}: ${error.message}`, {
      hint: cmd`belt swarm rebalance ${name}`,
    });
  });
  await awaitWorkload(
    swarm,
    waitOptions,
    ({ services }) => {
      const service = services.find((one) => one.id === id);
      // An update clears the status, and Docker sets it again only when it begins.
      if (service === undefined || service.updateState === 'completed') return null;
      if (service.updateState === 'rollback_completed')
        throw new BeltError('engine', `Docker rolled back the update of ${name} because its new tasks failed`, {
          hint: cmd`belt docker service ps ${name}`,
        });
      if (service.updatePaused)
        throw new BeltError('engine', `Docker paused the update of ${name} because its new tasks failed`, {
          hint: cmd`belt docker service ps ${name}`,
        });
      return `${name}: replacing tasks`;
    },
    {
      report,
      timeoutError: () =>
        new BeltError('timeout', `Timed out waiting for Docker to replace the tasks of ${name}`, {
          hint: cmd`belt docker service ps ${name}`,
        }),
    },
  );
}
