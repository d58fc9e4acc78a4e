/** Completes the nodes that have joined, but whose command was interrupted before it gave them their settings. */
import { throwFailure } from '../../machines/outcome-error.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { endsWithAdmission, readPendingNodes } from '../../swarm/records/pending-nodes.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { applyIntent, endPending, readIntent } from './admit.ts';
import { afterNodesChanged } from './nodes-changed.ts';

async function readUnfinished(swarm: Swarm): Promise<string[]> {
  const pending = await readPendingNodes(swarm);
  if (pending.size === 0) return [];

  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return nodes
    .filter((node) => endsWithAdmission(pending.get(node.name)) && isAgentReady(node))
    .map(({ name }) => name);
}

/** Takes the lease only if there is such a node. */
export async function finishAdmissions(origin: Workspace): Promise<void> {
  if ((await withSwarm(origin, origin.cluster(), readUnfinished)).length === 0) return;

  await withLeasedSwarm(origin, async (ws, swarm) => {
    const [names, intent] = await Promise.all([readUnfinished(swarm), readIntent(swarm)]);
    throwFailure(await applyIntent({ swarm, signal: ws.signal }, names, intent));
    await afterNodesChanged(ws, swarm);
    await endPending(ws, swarm, names, intent);
  });
}
