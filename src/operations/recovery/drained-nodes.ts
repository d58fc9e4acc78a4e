/** Lets a recovery continue although cloud-init has failed on a new machine, or its overlay traffic is blocked. */
import { failureIn, isBeltError } from '../../errors.ts';
import { Defects, type DrainedNode, defectOf } from '../../planning/recovery/defects.ts';
import { markDefects } from '../../swarm/nodes/defects.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { retestOverlay } from '../network/confirm-overlay.ts';

/** The workspace in which such machines join drained. The stages of `belt recover` share that of the command. */
export const toleratingDefects = (ws: Workspace): Workspace =>
  ws.choice.defects === undefined ? ws.with({ defects: new Defects() }) : ws;

/** Releases the nodes of an earlier run whose ports are open by now. */
export async function retestDrainedNodes(ws: Workspace): Promise<void> {
  for (const [name, error] of await retestOverlay(ws.with({}))) ws.choice.defects?.add(name, error);
}

async function readDrainedNodes(ws: Workspace): Promise<DrainedNode[]> {
  const { defects = new Defects() } = ws.choice;
  await retestDrainedNodes(ws);

  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    // A surviving node, such as a rebuild's first manager, passes no admission.
    await markDefects({ swarm, signal: ws.signal }, nodes, (name) => defects.causeOf(name));

    return nodes.flatMap((row) => {
      const { name } = row;
      const cause = defectOf(row) === 'cloud-init' ? 'cloud-init' : (defects.causeOf(name) ?? defectOf(row));
      return cause === null ? [] : { name, cause, details: defects.describe(name) };
    });
  });
}

/** The nodes that stay drained, including those of an earlier run. Without quorum, the recovery has its own error. */
export async function findDrainedNodes(ws: Workspace): Promise<DrainedNode[]> {
  const found = await readDrainedNodes(ws.with({})).catch(failureIn);
  if (!isBeltError(found)) return found;

  ws.signal.throwIfAborted();
  if (ws.choice.defects?.isEmpty === false) throw found;
  return [];
}
