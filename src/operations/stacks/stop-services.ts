/** Stops services whose data or ports another service is about to use. */
import { pollUntil } from '../../concurrency/poll.ts';
import { BeltError } from '../../errors.ts';
import { hasEnded } from '../../planning/docker/health.ts';
import type { LiveService, LiveSpec } from '../../planning/stacks/live.ts';
import { stoppedSpec, withoutPorts } from '../../planning/stacks/replacement.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { updateService } from '../../swarm/services/service-update.ts';
import { requireLiveTasks } from '../../swarm/stacks/read-stack.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { readLostNodes } from '../../swarm/nodes/read-liveness.ts';

/** Throws `timeout` if a task still runs at `deadline`, in ms of `performance.now()`. */
export async function stopServices(
  ws: Workspace,
  swarm: Swarm,
  services: readonly LiveService[],
  deadline: number,
): Promise<void> {
  const names = services.map(({ Spec }) => Spec.Name).join(', ');
  const ids = services.map(({ ID }) => ID);
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const areStopped = async (): Promise<boolean> => {
    const open = (await requireLiveTasks(swarm, ids)).filter((task) => !hasEnded(task) && task.NodeID !== '');
    const hosts = new Set<string | null>(open.map(({ NodeID }) => NodeID));
    const lost = await readLostNodes(
      swarm,
      nodes.filter(({ dockerId }) => hosts.has(dockerId)),
    );
    return open.every(({ NodeID }) => lost.has(NodeID));
  };

  await ws.during('stop', `stopping ${names}`, null, async () => {
    for (const { ID } of services) await updateService(swarm, ID, (spec) => stoppedSpec(spec as LiveSpec));

    const looks = { forMs: deadline - performance.now(), everyMs: 250 };
    if (!(await pollUntil(areStopped, Boolean, looks, ws.signal)))
      throw new BeltError('timeout', `Timed out waiting for the tasks of ${names} to stop`);

    // Any further update of a service without replicas makes Swarm forget its tasks, even those that are still
    // stopping. A change of ports causes such an update, so the ports are released last.
    for (const { ID } of services) await updateService(swarm, ID, (spec) => withoutPorts(spec as LiveSpec));
  });
}
