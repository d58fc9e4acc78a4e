/** Selects the machines for a docker command, and ensures that each has an engine. */
import { BeltError, cmd } from '../../errors.ts';
import { readCurrent } from '../../state/home.ts';
import type { MachineRecord } from '../../state/state.ts';
import { quorumError } from '../../planning/swarm/survey.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { readRanges } from '../../workspace/ranges.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { activeMachine } from '../machines/active-machine.ts';
import { requireEngines } from './docker-swarm.ts';
import { hasSshKey } from './over-api.ts';

/** Whether a default machine is set for docker commands without `--host`. */
export function hasActive(ws: WorkspaceView): boolean {
  return Boolean(ws.ports.env['BELT_HOST'] || readCurrent(ws.home).active[ws.clusterName]);
}

/** Selects `host`, the active machine or a live manager, installing engines. Throws `no_engine`, `unknown_machine`. */
export async function dockerMachines(
  ws: Workspace,
  host: string | undefined,
  args: readonly string[] = [],
): Promise<readonly MachineRecord[]> {
  const cluster = ws.cluster();
  const all = Object.values(cluster.state.machines);
  const isChosen = host !== undefined || hasActive(ws);
  // If all machines are local, none has an engine, so there is no point in choosing one.
  const areAllLocal = !isChosen && all.length > 0 && all.every(({ driver }) => driver === 'local');
  const active = async (): Promise<string> =>
    ws.ports.env['BELT_HOST'] ||
    (await liveManager(ws, args)) ||
    activeMachine(ws, { commands: [cmd`belt active <name>`, cmd`belt --host ${{ placeholder: 'range' }} docker ps`] });
  const names = async (): Promise<string[]> => (host === undefined ? [await active()] : readRanges(ws, [host]));
  const machines = areAllLocal ? all : await requireMachines(ws, cluster, await names());
  machines.forEach(requireOwnEngine);
  if (hasSshKey(ws)) await requireEngines(ws, machines);
  return machines;
}

/** Commands that give the same result on every manager. Others act on one engine, and never move to another. */
const SWARM_COMMAND = /^(config|node|secret|service|stack|swarm (ca|join-token|unlock-key|update))( |$)/;

/**
 * A manager that answers, if no machine is active, or if the active one is down and the command is about the swarm.
 * Null if the active machine should be used. Throws `no_quorum` if none is active and no manager answers.
 */
async function liveManager(ws: Workspace, args: readonly string[]): Promise<string | null> {
  const cluster = ws.cluster();
  const active = readCurrent(ws.home).active[ws.clusterName];
  if (!cluster.exists || agentCache(cluster.files).managers.length === 0) return null;
  if (active !== undefined && !SWARM_COMMAND.test(args.join(' '))) return null;
  return withSwarm(ws, cluster, async (swarm) => {
    const exists = active !== undefined && swarm.machine(active) !== undefined;
    if (exists && (await swarm.healths([active]))[0]?.health != null) return null;
    const survey = await swarm.survey();
    const manager = survey.leader ?? survey.reachable[0];
    if (manager === undefined && active === undefined) throw quorumError(survey, swarm);
    if (manager === undefined || manager === active) return null;
    if (active !== undefined) ws.tell('manager_chosen', `${active} is unreachable. Using manager ${manager}.`);
    else if (!SWARM_COMMAND.test(args.join(' '))) ws.tell('manager_chosen', `Using manager ${manager}`);
    return manager;
  });
}

/** Throws `no_engine` for a machine that shares this host, and has no engine of its own. */
export function requireOwnEngine({ name, driver }: Pick<MachineRecord, 'name' | 'driver'>): void {
  if (driver !== 'local') return;
  throw new BeltError(
    'no_engine',
    `Docker Engine is not available on ${name}, because the local driver only simulates machines`,
    {
      machine: name,
      hint: {
        commands: [cmd`belt cluster new --driver docker <new-cluster>`],
        text: 'Use the docker driver for machines that run containers.',
      },
    },
  );
}
