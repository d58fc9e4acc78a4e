/** Requirements for the managers of a growing swarm: no tasks of their own, and enough CPUs. */
import type { Action } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { drainManagers, growthNote, judgeManagers } from '../../swarm/nodes/scale.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { statefulTasks } from '../../planning/volumes/at-risk.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { inspectMachines } from '../volumes/inspect.ts';

/** Returns the action that drains the managers of a step, and reports those that ran tasks. */
export function drainManagersAction(ws: WorkspaceView, swarm: Swarm): Action {
  return async ({ on }) => {
    const { hosts, workload } = await inspectMachines(ws, on);
    const stateful = hosts.filter((host) => statefulTasks(host, workload).length > 0).map(({ name }) => name);
    if (stateful.length > 0)
      ws.tell('work_moves', `Not draining ${compressNames(stateful)}: services would restart without their data.`);
    const drained = await drainManagers(
      swarm,
      on.filter((name) => !stateful.includes(name)),
    );
    if (drained.length > 0)
      ws.tell(
        'managers_drained',
        `Drained managers ${compressNames(drained)}. To undo this, run belt swarm availability active RANGE.`,
      );
  };
}

/** Warns about managers that are too small for `nodes` nodes, and once when the swarm grows unusually large. */
export async function warnAboutSmallManagers(
  ws: WorkspaceView,
  swarm: Swarm,
  nodes: number,
  before = 0,
): Promise<void> {
  const note = growthNote(before, nodes);
  if (note !== null) ws.tell('large_swarm', note);
  for (const warning of await judgeManagers(swarm, nodes, ws.signal)) ws.tell('manager_small', warning);
}
