/** The precondition of all commands for stacks, services and images. */
import { BeltError, cmd } from '../../errors.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';

/** Throws `unknown_cluster`, and `no_engine` if the cluster's machines are only simulated. */
export function requireEngines(ws: WorkspaceView): void {
  const { name, state } = requireCluster(ws);
  const machines = Object.values(state.machines);
  if (machines.length === 0 || machines.some(({ driver }) => driver !== 'local')) return;
  throw new BeltError(
    'no_engine',
    `Cluster ${name} cannot run containers, because the local driver only simulates machines`,
    {
      hint: {
        commands: [cmd`belt cluster new -d docker <new-cluster>`],
        text: 'Use -d docker for real engines on this computer.',
      },
    },
  );
}

/** Runs `act` against a cluster that has engines. */
export function withEngines<T>(ws: WorkspaceView, act: (swarm: Swarm) => Promise<T>): Promise<T> {
  requireEngines(ws);
  return withSwarm(ws, ws.cluster(), act);
}
