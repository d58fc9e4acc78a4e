/** The default machine for docker commands. */
import { BeltError, cmd, type HintInput } from '../../errors.ts';
import { readCurrent, writeCurrent } from '../../state/home.ts';
import { requireMachine } from '../../workspace/machines.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** The machine that `belt active` selected. Throws `failed` with `hint` if there is none, and `unknown_cluster`. */
export function activeMachine(ws: WorkspaceView, hint: HintInput = cmd`belt active <name>`): string {
  const { name, state } = requireCluster(ws);
  const active = readCurrent(ws.home).active[name];
  if (active === undefined && Object.keys(state.machines).length === 0)
    throw new BeltError('failed', `Cluster ${name} has no machines`, { hint: cmd`belt create <size> <range>` });
  if (active === undefined)
    throw new BeltError('failed', `No default machine is selected for cluster ${name}`, { hint });
  return active;
}

/** Selects the default machine for later commands. Throws `usage` for several machines, or `unknown_machine`. */
export async function chooseMachine(ws: WorkspaceView, text: string): Promise<string> {
  const cluster = ws.cluster();
  const { name } = await requireMachine(ws, text, 'only one can be selected', { hint: cmd`belt active <name>` });
  const current = readCurrent(ws.home);
  writeCurrent(ws.home, { ...current, active: { ...current.active, [cluster.name]: name } });
  return name;
}
