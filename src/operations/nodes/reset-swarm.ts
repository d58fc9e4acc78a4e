/** Handles a swarm whose last manager was removed. Reports its remains, or discards them to form a new swarm. */
import { cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { wipeLostSwarm, lostSwarmMachines, isSwarmLost } from '../../swarm/nodes/reset.ts';
import { lostSwarm } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { eraseState } from '../../planning/steps/grants.ts';
import type { Machine } from '../../machines/machine.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { requireBootstrappable } from '../../swarm/client/operations.ts';
import { withSwarmAccess } from '../../workspace/swarm-session.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { confirmErasure, type Erasure } from '../hosts/confirm-erasure.ts';

/** How long a machine may take to report whether it is a node, ms. */
const HEALTH_MS = 5_000;

/** The machines to reset, or null. Throws `no_quorum` for a lost swarm without a reset, `refused` if it is not lost. */
export async function planReset(
  { choice: { typed } }: WorkspaceView,
  swarm: Swarm,
  isRequested: boolean,
): Promise<readonly string[] | null> {
  if (isRequested) return lostSwarmMachines(swarm);
  if (!(await isSwarmLost(swarm))) return null;

  const reset = typed === undefined ? swarm.resetCommand : cmd`belt ${typed} --reset`;
  throw lostSwarm(await swarm.census(), reset);
}

/**
 * Lists what a reset erases, and asks if any node is left, because those nodes have the last of the swarm's state.
 * `newManagers` chooses among `candidates`, and throws if they do not fit. Throws `refused` if the swarm is not lost,
 * `protected` if the operator declines, and the failure of a new manager that cannot be bootstrapped.
 */
export function confirmReset(
  ws: Workspace,
  candidates: readonly string[],
  newManagers: () => Promise<readonly Machine[]>,
): Promise<void> {
  const observe = async (access: SwarmAccess): Promise<Erasure[]> => {
    const { swarm } = access;
    const names = await lostSwarmMachines(swarm);
    const managers = await newManagers();
    if (names.length === 0) return [];

    const machines = names.flatMap((name) => swarm.machine(name) ?? []);
    const answers = await swarm.healths(names, HEALTH_MS);
    // A machine that does not answer now may do so when it is reset.
    const nodes = answers.filter(({ health }) => health?.nodeId !== null).map(({ machine }) => machine);
    if (nodes.length > 0) await requireBootstrappable(access, managers);

    const message =
      nodes.length === 0
        ? `No node of the old swarm is left, so the reset erases nothing on ${compressNames(names)}.`
        : `The reset erases what is left of the old swarm on ${compressNames(nodes)}, and stops the tasks there. Volumes and images stay.`;
    return [{ machines, message, requiresConfirmation: nodes.length > 0 }];
  };
  return confirmErasure(
    ws,
    () => withSwarmAccess(ws, observe, ws.choice.dryRun ? [] : candidates),
    () => 'Discard what is left of the old swarm? Its services will stop on all machines.',
  );
}

/** Discards the swarm state on the machines, and warns about unreachable ones. Throws `protected` without a grant. */
export async function discardLostSwarm(ws: WorkspaceView, swarm: Swarm, machines: readonly string[]): Promise<void> {
  ws.grants.require(machines.flatMap((name) => swarm.machine(name) ?? []).map(eraseState));

  const unreachable = await wipeLostSwarm(swarm, machines);
  if (unreachable.length > 0)
    ws.tell(
      'left_behind',
      `${compressNames(unreachable)} did not respond. Before they can join, run belt swarm leave --force ${unreachable[0]}, which stops the old tasks there.`,
    );
}
