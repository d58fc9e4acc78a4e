/** Records machines that other operators have created or changed, identified by their cloud tags. */
import { within } from '../concurrency/clock.ts';
import { isBeltError } from '../errors.ts';
import { isUnwritable } from '../files/atomic-file.ts';
import type { ClusterState } from '../state/state.ts';
import { type Machine, machineKey } from '../machines/machine.ts';
import { operatorAddress } from '../planning/network/reach.ts';
import { forget, record } from '../provision/create.ts';
import { isDown, type MachineFleet } from '../provision/fleet.ts';
import { nameProblem } from '../range/names.ts';
import { agentCacheIn } from '../swarm/client/agent-cache.ts';
import { currentFleet } from './machines.ts';
import { Workspace, type WorkspaceView } from './workspace.ts';

/** Whether this is a controller without cloud credentials, which learns the machines only from the managers. */
const isWithoutCloud = (ws: WorkspaceView): boolean => Boolean(ws.ports.env['BELT_NO_CLOUD']);

/** Looks for replacements when no known manager answers. Returns all machine names, or null if nothing changed. */
export async function rediscoverMachines({
  ports,
  listener,
  choice,
  command,
  consents,
}: WorkspaceView): Promise<string[] | null> {
  const ws = new Workspace(ports, listener, choice, command, consents);
  const before = ws.cluster().state.machines;
  const fleet = await recordOthersIfPossible(ws);
  const { files, state } = ws.cluster();
  const machines = Object.values(state.machines);
  if (fleet === null || machines.every(({ name, id }) => before[name]?.id === id)) return null;
  // Machines that no longer exist must not be queried for the managers.
  agentCacheIn(files.folder).forget(fleet.missing.map(({ name }) => name));
  return machines.map(({ name }) => name);
}

/** How long read-only commands wait for a cloud, in ms. Commands that create machines retry for minutes. */
const LIST_TIMEOUT_MS = 5_000;

/** Returns the clouds' lists, or null if credentials are missing or a cloud does not answer within `ms`. */
export async function fleetIfAvailable(ws: WorkspaceView, ms: number): Promise<MachineFleet | null> {
  if (isWithoutCloud(ws)) return null;
  const deadline = within(ms, ws.signal);
  try {
    return await currentFleet(ws, ws.cluster(), deadline);
  } catch (error) {
    if (ws.signal.aborted || !(isBeltError(error) || deadline.aborted)) throw error;
    if (deadline.aborted)
      ws.tell('driver_silent', 'A cloud is unreachable, so belt uses the last known list of its machines');
    return null;
  }
}

/**
 * Best-effort {@link recordOthers} for read-only commands. Returns {@link fleetIfAvailable}, even if the state is locked
 * or cannot be written.
 */
export async function recordOthersIfPossible(ws: Workspace, ms = LIST_TIMEOUT_MS): Promise<MachineFleet | null> {
  const fleet = await fleetIfAvailable(ws, ms);
  if (fleet !== null && changedMachines(fleet, ws.cluster().state).length > 0)
    await recordOthers(ws).catch((error: unknown) => {
      if (ws.signal.aborted || !(isBeltError(error) || isUnwritable(error))) throw error;
    });
  return fleet;
}

/** Returns unrecorded machines, and recorded ones that have finished booting or changed address. */
function changedMachines({ machines, strangers }: MachineFleet, state: Readonly<ClusterState>): Machine[] {
  const moved = machines.filter((machine) => {
    const known = state.machines[machine.name];
    const address = operatorAddress(machine);
    if (known?.id !== machine.id || address === null) return false;
    return address !== operatorAddress(known) || (known.status === 'new' && machine.status === 'active');
  });
  return [...strangers, ...moved];
}

/**
 * Records new, moved and replaced machines, and drops the host keys of replaced ones. Machines that this directory has
 * ordered are left to the create that resumes the order.
 */
export async function recordOthers(ws: Workspace): Promise<void> {
  if (isWithoutCloud(ws)) return;
  await ws.change(async ({ store, files }) => {
    const fleet = await currentFleet(ws, ws.cluster(store));
    const { doubles, down } = fleet;
    const { machines, orders } = store.state;
    const isOwn = (order: string | undefined): boolean => order !== undefined && orders[order] !== undefined;
    // While a cloud is unreachable, another cloud's list must not replace the records of its machines.
    const isHidden = (name: string): boolean => machines[name] !== undefined && isDown(down, machines[name]);
    const found = changedMachines(fleet, store.state).filter(
      (one) =>
        !doubles.includes(one) &&
        nameProblem(one.name) === null &&
        !isOwn(one.tags['belt.order']) &&
        !isHidden(one.name),
    );
    const isOther = (one: Machine): boolean => machineKey(machines[one.name] ?? one) !== machineKey(one);
    const replaced = found.filter(isOther).map(({ name }) => name);
    if (found.length === 0) return;
    await store.change((state) => {
      for (const name of replaced) forget(state, name);
      for (const machine of found) record(state, machine);
    });
    if (replaced.length > 0) agentCacheIn(files.folder).forget(replaced);
  });
}
