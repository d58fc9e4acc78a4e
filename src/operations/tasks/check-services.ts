/** The health of the cluster's services, for status reports and the end of long operations. */
import { failureIn } from '../../errors.ts';
import { readServiceHealth } from '../../swarm/services/read-health.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { ServiceHealth } from '../../planning/tasks/service-health.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { mayHoldData } from '../volumes/inspect.ts';
import { pollUntil } from '../../concurrency/poll.ts';

/** How long tasks that are still starting are waited for after an operation, and the pause between checks, ms. */
const SETTLE = { forMs: 15_000, everyMs: 1_000 } as const;

/** Resolves with null if no node has an engine. */
export async function servicesOf(swarm: Swarm, signal: AbortSignal): Promise<ServiceHealth | null> {
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return nodes.some(({ engine }) => engine === 'docker') ? readServiceHealth(swarm, signal) : null;
}

/** Checks services, briefly waiting for starting tasks. Null without engines. Rejects only with `interrupted`. */
export async function checkServices(ws: WorkspaceView): Promise<ServiceHealth | null> {
  const cluster = ws.cluster();
  if (!mayHoldData(cluster, Object.keys(cluster.state.machines))) return null;
  const isSettled = (health: ServiceHealth | null): boolean => !health?.unhealthy.some(({ error }) => error === null);
  try {
    return await withSwarm(ws, cluster, (swarm) =>
      pollUntil(() => servicesOf(swarm, ws.signal), isSettled, SETTLE, ws.signal),
    );
  } catch (error) {
    return { total: 0, unhealthy: [], error: failureIn(error).message };
  }
}
