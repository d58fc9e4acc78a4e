/** Tells one-time tasks from servers that have exited with 0. Swarm reports both as complete. */
import * as v from 'valibot';

import { failureIn, isBeltError } from '../../errors.ts';
import { mayFinish, ONE_TIME_LABEL } from '../../planning/docker/health.ts';
import { isJob } from '../../planning/docker/objects.ts';
import type { LiveService, LiveTask } from '../../planning/stacks/live.ts';
import type { StackObservation } from '../../planning/stacks/verdict.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { updateService } from '../../swarm/services/service-update.ts';
import { isIdle } from '../../planning/docker/jobs.ts';

const DEFAULT_RETRIES = 3;
const Checked = v.object({
  State: v.object({ Health: v.object({ FailingStreak: v.number() }) }),
  Config: v.object({ Healthcheck: v.nullish(v.object({ Retries: v.optional(v.number()) })) }),
});

/** How long a container may fail to be inspected before its task counts as failed. */
const UNKNOWN_MS = 15_000;
const Unchecked = v.object({ Test: v.tuple([v.literal('NONE')]) });

/**
 * Returns a function that marks the tasks as failed that Swarm stopped because of their image's health check. A task
 * whose container cannot be inspected has not finished, unless an earlier deployment has `accepted` it. `nodes` has the
 * names by Docker's node ID.
 */
export function exitChecker(
  swarm: Swarm,
  accepted: (task: LiveTask) => boolean,
): (stack: StackObservation, nodes: ReadonlyMap<string, string>) => Promise<StackObservation> {
  /** Why each checked task failed. Empty if it did not. */
  const errors = new Map<string, string>();
  const unknownSince = new Map<string, number>();
  const inspect = async (task: LiveTask, node: string | undefined): Promise<void> => {
    const path = `/containers/${encodeURIComponent(task.Status.ContainerStatus?.ContainerID || 'unknown')}/json`;
    const request = async (name: string): Promise<unknown> =>
      swarm.engineOn(swarm.endpoint(name), { method: 'GET', path });
    const found = node === undefined ? null : await request(node).catch(failureIn);
    const since = unknownSince.get(task.ID) ?? performance.now();
    unknownSince.set(task.ID, since);
    if (
      v.is(Checked, found) &&
      found.State.Health.FailingStreak >= (found.Config.Healthcheck?.Retries || DEFAULT_RETRIES)
    )
      errors.set(task.ID, 'unhealthy container');
    else if (v.is(v.object({ State: v.object({}) }), found) || accepted(task)) errors.set(task.ID, '');
    else if (performance.now() - since >= UNKNOWN_MS)
      errors.set(
        task.ID,
        `it exited with 0, but belt cannot tell whether a health check stopped it: ${isBeltError(found) ? found.message : 'its container is unknown'}`,
      );
  };
  return async (stack, nodes) => {
    const services = new Set(stack.services.filter(({ Spec }) => mayFinish(Spec) && !isIdle(Spec)).map(({ ID }) => ID));
    const exited = stack.tasks.filter(
      ({ ServiceID, Spec, Status }) =>
        Status.State === 'complete' && services.has(ServiceID) && !v.is(Unchecked, Spec.ContainerSpec['Healthcheck']),
    );
    for (const task of exited) if (!errors.has(task.ID)) await inspect(task, nodes.get(task.NodeID));
    const evaluated = (task: LiveTask): LiveTask => {
      const Err = errors.get(task.ID);
      if (Err === undefined)
        return { ...task, DesiredState: 'running', Status: { ...task.Status, State: 'unverified' } };
      return Err === '' ? task : { ...task, Status: { ...task.Status, State: 'failed', Err } };
    };
    return { ...stack, tasks: stack.tasks.map((task) => (exited.includes(task) ? evaluated(task) : task)) };
  };
}

/** After a successful deployment, labels the services that have finished, so that they count as healthy. */
export async function labelOneTime(swarm: Swarm, finished: readonly LiveService[]): Promise<void> {
  for (const { ID, Spec } of finished) {
    if (isJob(Spec) || ONE_TIME_LABEL in Spec.Labels) continue;
    await updateService(swarm, ID, (spec) => ({ ...spec, Labels: { ...spec.Labels, [ONE_TIME_LABEL]: 'true' } }));
  }
}
