/** Tells one-time tasks from servers that have exited with 0. Swarm reports both as complete. */
import * as v from 'valibot';

import { failureIn } from '../../errors.ts';
import { mayFinish, ONE_TIME_LABEL } from '../../planning/docker/health.ts';
import { isJob } from '../../planning/docker/objects.ts';
import { type LiveService, type LiveTask, shortName } from '../../planning/stacks/live.ts';
import type { StackObservation } from '../../planning/stacks/verdict.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { updateService } from '../../swarm/services/service-update.ts';
import type { Workspace } from '../../workspace/workspace.ts';

const DEFAULT_RETRIES = 3;
const Checked = v.object({
  State: v.object({ Health: v.object({ FailingStreak: v.number() }) }),
  Config: v.object({ Healthcheck: v.nullish(v.object({ Retries: v.optional(v.number()) })) }),
});

/**
 * Returns a function that marks the tasks as failed that Swarm stopped because of their image's health check. `nodes`
 * has the names by Docker's node ID. Each container is inspected once.
 */
export function exitChecker(
  swarm: Swarm,
): (stack: StackObservation, nodes: ReadonlyMap<string, string>) => Promise<StackObservation> {
  const wasUnhealthy = new Map<string, boolean>();
  return async (stack, nodes) => {
    const services = new Set(stack.services.filter(({ Spec }) => mayFinish(Spec)).map(({ ID }) => ID));
    for (const { ID, ServiceID, NodeID, Status } of stack.tasks) {
      const [node, id] = [nodes.get(NodeID), Status.ContainerStatus?.ContainerID];
      if (Status.State !== 'complete' || !services.has(ServiceID) || wasUnhealthy.has(ID) || !node || !id) continue;
      const path = `/containers/${encodeURIComponent(id)}/json`;
      const found = await swarm.engineOn(swarm.endpoint(node), { method: 'GET', path }).catch(failureIn);
      wasUnhealthy.set(
        ID,
        v.is(Checked, found) &&
          found.State.Health.FailingStreak >= (found.Config.Healthcheck?.Retries || DEFAULT_RETRIES),
      );
    }
    const failed = (task: LiveTask): LiveTask => ({
      ...task,
      Status: { ...task.Status, State: 'failed', Err: 'unhealthy container' },
    });
    return { ...stack, tasks: stack.tasks.map((task) => (wasUnhealthy.get(task.ID) ? failed(task) : task)) };
  };
}

/** After a successful deployment, labels the `changed` services that have finished, so that they count as healthy. */
export async function labelOneTime(
  ws: Workspace,
  swarm: Swarm,
  finished: readonly LiveService[],
  changed: readonly string[],
): Promise<void> {
  for (const { ID, Spec } of finished) {
    if (isJob(Spec) || ONE_TIME_LABEL in Spec.Labels) continue;
    if (changed.includes(shortName(Spec)))
      await updateService(swarm, ID, (spec) => ({ ...spec, Labels: { ...spec.Labels, [ONE_TIME_LABEL]: 'true' } }));
    else
      ws.tell(
        'stack_warning',
        `Service ${Spec.Name} has exited and is not running. Restart it with belt docker service update --force ${Spec.Name}, or give it the label ${ONE_TIME_LABEL}=true if it is meant to exit.`,
      );
  }
}
