/** `belt top`: measures the resource usage of nodes and their tasks. */
import { realPace } from '../../concurrency/clock.ts';
import { CONNECTIONS_MAX, MetricsSource } from '../../swarm/metrics/source.ts';
import { UsageReader, type UsageReport } from '../../swarm/metrics/usage.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { operatorAccess } from './operator-access.ts';

/** The time between the two samples that rates are computed from, as in `docker stats`. */
const SAMPLE_MS = 1_000;

/** Measures the named nodes, or all of them. Needs no quorum. Throws `unknown_machine`. */
export function measureUsage(ws: WorkspaceView, names: readonly string[] | null): Promise<UsageReport> {
  return withSwarm(ws, requireCluster(ws), async (swarm) => {
    for (const name of names ?? []) swarm.endpoint(name);
    const nodes = names ?? [...(await new MetricsSource(operatorAccess(ws, swarm, false)).targets()).keys()];
    const isLast = nodes.length > CONNECTIONS_MAX;
    const reader = new UsageReader({
      node: (name, call, params, options) => swarm.node(name, call, params, { ...options, isLast }),
    });
    const first = await reader.read(nodes);
    await realPace.sleep(SAMPLE_MS, ws.signal);
    const second = await reader.read(first.nodes.map(({ node }) => node));
    return { nodes: second.nodes, failures: [...first.failures, ...second.failures] };
  });
}
