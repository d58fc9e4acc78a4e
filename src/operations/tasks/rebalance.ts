/** Spreads the tasks of unbalanced services over the current nodes. */
import { BeltError, cmd } from '../../errors.ts';
import { readWorkload } from '../../swarm/tasks/read-workload.ts';
import { rebalanceService } from '../../swarm/tasks/rebalance.ts';
import { skewedServices } from '../../planning/tasks/skew.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';

export interface RebalanceResult {
  readonly service: string;
  /** The highest and lowest number of tasks per node before rebalancing. */
  readonly most: number;
  readonly fewest: number;
  /** Why the service was skipped. Null if it was rebalanced, or would be. */
  readonly why: string | null;
}

export interface RebalanceOptions {
  /** The time limit for each service, ms. */
  readonly timeoutMs: number;
}

/** Rebalances one service at a time, and stops at the first failure. Throws `usage` for an unknown service. */
export function rebalance(
  ws: Workspace,
  names: readonly string[],
  options: RebalanceOptions,
): Promise<RebalanceResult[]> {
  return withLease(ws, (leased) => rebalanceSkewed(leased, names, options));
}

function rebalanceSkewed(
  ws: WorkspaceView,
  names: readonly string[],
  { timeoutMs }: RebalanceOptions,
): Promise<RebalanceResult[]> {
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    if (nodes.every(({ dockerId }) => dockerId === null))
      throw new BeltError('no_engine', 'No node runs Docker Engine, so there are no services', {
        hint: cmd`belt swarm nodes`,
      });
    const workload = await readWorkload(swarm);
    const unknown = names.find((name) => !workload.services.some((service) => service.name === name));
    if (unknown !== undefined)
      throw new BeltError('usage', `Service ${unknown} not found`, { hint: cmd`belt docker service ls` });
    const skewed = skewedServices(workload, names);
    const due = skewed.filter(({ why }) => why === null);
    if (!ws.choice.dryRun && due.length > 0)
      await ws.during('change', 'rebalancing services', due.length, async (report) => {
        for (const [done, { service }] of due.entries()) {
          report({ done });
          const waitOptions = { timeoutMs, signal: ws.signal };
          await rebalanceService(swarm, service, waitOptions, (note) => report({ note }));
        }
        report({ done: due.length });
      });
    return skewed.map(({ service, most, fewest, why }) => ({ service: service.name, most, fewest, why }));
  });
}
