/** The swarm's nodes with the versions of their engines and agents. */
import { buildVersion } from '../../swarm-agent/bundle.ts';
import { readNodeEngines } from '../../swarm/upgrade/node-engines.ts';
import { listSettledNodes, type NodeList, type NodeRow } from '../../swarm/client/nodes.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type AgentBuild, compareAgentBuild } from './agent-build.ts';

interface NodeReport extends NodeList {
  readonly nodes: readonly (NodeRow & AgentBuild & { readonly engineVersion: string | null })[];
}

/** Without a quorum, resolves with the last known list. Rejects with `no_quorum` if no manager answers. */
export function reportNodes(ws: WorkspaceView): Promise<NodeReport> {
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const list = await listSettledNodes(swarm, ws.signal);
    const engines = list.stale === null ? await readNodeEngines(swarm, list.nodes, ws.signal) : [];
    const versions = new Map(engines.map(({ name, version }) => [name, version]));
    const own = buildVersion();
    const nodes = list.nodes.map((row) => ({
      ...row,
      ...compareAgentBuild(row.agentVersion, own),
      engineVersion: versions.get(row.name) ?? null,
    }));
    return { ...list, nodes };
  });
}
