/** The data rules for commands that start a task of a deployed service. */
import { BeltError, cmd } from '../../errors.ts';
import type { LiveService } from '../../planning/stacks/live.ts';
import { satisfiesConstraint } from '../../planning/tasks/place.ts';
import { isPin } from '../../planning/volumes/pin-label.ts';
import { describeStopped, stoppedIn } from '../../planning/volumes/stopped.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readDockerNodes, toService } from '../../swarm/tasks/read-workload.ts';

/** The service's node-local data that a new task could miss, because several nodes can run it. Throws `refused` if the service waits for its data. */
export async function unpinnedData(swarm: Swarm, live: LiveService): Promise<string[]> {
  const stopped = stoppedIn(live.Spec.Labels);
  if (stopped !== null)
    throw new BeltError('refused', `Service ${live.Spec.Name} is ${describeStopped(stopped)}`, {
      hint: cmd`belt volume ls`,
    });
  const { mounts, constraints, disposable } = toService(live);
  if (mounts.length === 0 || disposable) return [];
  const nodes = (await readDockerNodes(swarm)).filter((node) =>
    constraints.every((one) => satisfiesConstraint(node, one)),
  );
  if (nodes.length === 0 && constraints.some(isPin))
    throw new BeltError('refused', `No node has the data of service ${live.Spec.Name}`, { hint: cmd`belt volume ls` });
  return nodes.length === 1 ? [] : mounts.map(({ source }) => source);
}
