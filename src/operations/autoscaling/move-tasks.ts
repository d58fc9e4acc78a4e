/** Moves a service's tasks to new nodes. Docker chooses the nodes. */
import { BeltError } from '../../errors.ts';
import type { Move } from '../../planning/autoscaling/spread.ts';
import { shortfall } from '../../planning/tasks/drain.ts';
import type { Workload } from '../../planning/tasks/workload.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { awaitWorkload } from '../../swarm/tasks/await-tasks.ts';
import { rebalanceService } from '../../swarm/tasks/rebalance.ts';
import { beginSurge, endSurge } from '../../swarm/tasks/surge.ts';

/** Healing waits for a move, so a move must end soon. */
const MOVE_MS = 120_000;

/** Rejects with `timeout` or `engine`. The service then has its own replica count again. */
export async function moveTasks(swarm: Swarm, { service, extra, from }: Move, signal: AbortSignal): Promise<void> {
  const [{ id, name, replicas }, wait] = [service, { timeoutMs: MOVE_MS, signal }];
  if (extra === 0) return rebalanceService(swarm, service, wait, () => undefined);
  const surge = await beginSurge(swarm, { id, name, from: replicas, to: replicas + extra }, [from], 'rebalanced');
  const check = (workload: Workload): string | null => {
    const current = workload.services.find((one) => one.id === id);
    return current?.replicas === surge.to && shortfall(current, surge.to, new Set(), workload) !== null ? name : null;
  };
  try {
    await awaitWorkload(swarm, wait, check, {
      report: () => undefined,
      timeoutError: () => new BeltError('timeout', `Timed out waiting for the new tasks of ${name}`),
    });
  } finally {
    await endSurge(swarm, surge);
  }
}
