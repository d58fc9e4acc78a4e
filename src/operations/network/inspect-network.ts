/** The network as belt plans it, and as the machines and Docker have it. */
import type { ObservedNetwork } from '../../planning/network/observed.ts';
import { readNetwork } from '../../swarm/network/read-network.ts';
import { type ClusterPlan, planCluster } from '../../workspace/network/network-plan.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** `observed` is undefined before there is a swarm. Also works while the cluster is down. */
export async function inspectNetwork(ws: WorkspaceView): Promise<ClusterPlan & { observed?: ObservedNetwork }> {
  const cluster = ws.cluster();
  const planned = await planCluster(ws, cluster.state);
  if (agentCache(cluster.files).managers.length === 0) return planned;

  const observed = await withSwarm(ws, cluster, (swarm) => readNetwork(swarm, planned.plan, ws.signal));
  return { ...planned, observed };
}
