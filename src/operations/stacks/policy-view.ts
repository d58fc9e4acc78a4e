/** Reads the objects and volumes by which a deploy token's requests are judged. */
import type { PolicyView } from '../../planning/tokens/policy.ts';
import { readPolicyView } from '../../swarm-agent/protocol/token-view.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readReportedData } from '../../swarm/volumes/read-data.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** What the agents judge a token's requests by, read as an operator. */
export async function policyViewOf(ws: WorkspaceView, swarm: Swarm): Promise<PolicyView> {
  const names = (await swarm.cluster('cluster.nodes', {})).nodes.map(({ name }) => name);
  const reports = [...(await readReportedData(swarm, names, ws.signal))];
  return readPolicyView(
    (path) => swarm.engine({ method: 'GET', path }),
    new Map(reports.map(([name, data]) => [name, 'items' in data ? data : null])),
  );
}
