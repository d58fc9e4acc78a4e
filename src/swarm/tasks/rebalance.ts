/** Rebalances a service by forcing a rolling update with the service's own update settings. */
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { awaitWorkload, type WaitOptions } from './await-tasks.ts';
import { updateService } from '../services/service-update.ts';
import type { Swarm } from '../client/swarm.ts';

/**
 * Forces an update and waits until Docker has replaced every task. Rejects with `timeout`, or with `engine` if the
 * update is paused or rolled back because new tasks fail.
 */
export async function rebalanceService(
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
