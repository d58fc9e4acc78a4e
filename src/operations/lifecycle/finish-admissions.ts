/** Completes the nodes that have joined, but whose command was interrupted before it gave them their settings. */
import { throwFailure } from '../../machines/outcome-error.ts';
import { groupsByMachine, specOf } from '../../planning/lifecycle/node-spec.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { applySettings } from '../../swarm/nodes/apply-settings.ts';
import { clearPendingNodes, readPendingNodes } from '../../swarm/records/pending-nodes.ts';
import { withOwnPins } from '../../swarm/volumes/read-data.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { readIntent } from './admit.ts';
import { afterNodesChanged } from './nodes-changed.ts';

async function readUnfinished(swarm: Swarm): Promise<string[]> {
  const pending = await readPendingNodes(swarm);
  if (pending.size === 0) return [];

  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return nodes.filter((node) => pending.has(node.name) && isAgentReady(node)).map(({ name }) => name);
}

/** Takes the lease only if there is such a node. */
export async function finishAdmissions(origin: Workspace): Promise<void> {
  if ((await withSwarm(origin, origin.cluster(), readUnfinished)).length === 0) return;

  await withLeasedSwarm(origin, async (ws, swarm) => {
    const [names, { groups, pending }] = await Promise.all([readUnfinished(swarm), readIntent(swarm)]);
    const owners = groupsByMachine(groups?.groups ?? {});
    for (const name of names) {
      const { labels, availability } = specOf(name, { group: owners.get(name), lastKnown: pending.get(name) });
      const settings = { labels: await withOwnPins({ swarm }, name, labels), availability };
      throwFailure(await applySettings({ swarm, signal: ws.signal }, [[name, settings]]));
    }
    await afterNodesChanged(ws, swarm);
    await clearPendingNodes(swarm, names);
  });
}
