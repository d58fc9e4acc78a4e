/** Handles a swarm whose last manager was removed. Reports its remains, or discards them to form a new swarm. */
import { cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { wipeLostSwarm, lostSwarmMachines, isSwarmLost } from '../../swarm/nodes/reset.ts';
import { lostSwarm } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** The machines to reset, or null. Throws `no_quorum` for a lost swarm without a reset, `refused` if it is not lost. */
export async function planReset(
  { choice: { typed } }: WorkspaceView,
  swarm: Swarm,
  isRequested: boolean,
): Promise<readonly string[] | null> {
  if (isRequested) return lostSwarmMachines(swarm);
  if (!(await isSwarmLost(swarm))) return null;

  const reset = typed === undefined ? swarm.resetCommand : cmd`belt ${typed} --reset`;
  throw lostSwarm(await swarm.census(), swarm.driver, reset);
}

export function confirmReset(ws: WorkspaceView): Promise<void> {
  const message = 'Discard what is left of the old swarm? Its services will stop on all machines.';
  return ws.ask({ code: 'leave', message, default: false });
}

/** Discards the swarm state on the machines, and warns about unreachable ones. */
export async function discardLostSwarm(ws: WorkspaceView, swarm: Swarm, machines: readonly string[]): Promise<void> {
  const unreachable = await wipeLostSwarm(swarm, machines);
  if (unreachable.length > 0)
    ws.tell(
      'left_behind',
      `${compressNames(unreachable)} did not respond. Before they can join, run belt swarm leave --force ${unreachable[0]}.`,
    );
}
