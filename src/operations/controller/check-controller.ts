/** Reports the state of the installed controller. */
import { BeltError, cmd } from '../../errors.ts';
import { type ControllerStatus, requestControllerStatus } from '../../swarm/controller/status.ts';
import { GroupState } from '../declaration/group-state.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { controllerWarnings } from './problems.ts';

/** Throws `failed` if no controller is installed. */
export async function checkController(
  ws: WorkspaceView,
): Promise<{ readonly controller: ControllerStatus; readonly warnings: string[] }> {
  const controller = await withSwarm(ws, ws.cluster(), requestControllerStatus);
  if (controller === null) {
    const { groups } = (await withSwarm(ws, ws.cluster(), (swarm) => GroupState.read(swarm))).current;
    throw new BeltError('failed', `Cluster ${ws.clusterName} has no controller`, {
      hint: cmd`belt controller install ${Object.keys(groups).length === 0 ? ['--no-heal'] : []}`,
    });
  }
  return { controller, warnings: controllerWarnings(controller) };
}
