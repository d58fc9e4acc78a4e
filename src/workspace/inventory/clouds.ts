/** Asks the clouds which machines exist. */
import { within } from '../../concurrency/clock.ts';
import { type BeltError, isBeltError } from '../../errors.ts';
import { lostMachines } from '../../planning/machines/deferred.ts';
import {
  isDown,
  type MachineFleet,
  mergeFleet,
  nameOfDown,
  type Outage,
  type Sweep,
} from '../../planning/machines/fleet.ts';
import type { Driver, NamedMachines } from '../../provision/driver.ts';
import { lookupOf } from '../../provision/few-machines.ts';
import { driversInPlay, onlyNamed, sweep } from '../../provision/fleet.ts';
import type { ClusterState } from '../../state/state.ts';
import { readDeferred } from '../deferred-work.ts';
import { isolatedListers } from '../provider-outage.ts';
import type { ClusterView, WorkspaceView } from '../workspace.ts';
import { cloudWaitMs } from './needs.ts';
import { hostOf } from '../../net/addresses.ts';
import { hasVacatedAddress } from '../../planning/machines/reused-address.ts';
import type { AgentEndpoint } from '../../swarm/client/agent-client.ts';

/** The drivers of the cluster's machines, orders and groups, and `others`, or else the configured one. */
async function driverNames(ws: WorkspaceView, cluster: ClusterView, others: readonly string[] = []): Promise<string[]> {
  const names = new Set([...driversInPlay(cluster.state), ...(ws.choice.drivers ?? []), ...others]);
  return names.size === 0 ? [(await ws.settings()).driver] : [...names];
}

export async function clusterDrivers(ws: WorkspaceView, cluster: ClusterView): Promise<Driver[]> {
  return ws.drivers(await driverNames(ws, cluster));
}

/** Whether only lost machines are left in the unreachable region. */
function isGivenUp(ws: WorkspaceView, { state }: ClusterView, outage: Outage): boolean {
  if (Object.values(state.machines).some((machine) => isDown([outage], machine))) return false;
  return lostMachines(readDeferred(ws)).some(({ machine }) => isDown([outage], machine));
}

/** Warns about each unreachable driver or region. */
export async function listClouds(
  ws: WorkspaceView,
  cluster: ClusterView,
  signal: AbortSignal,
  { drivers: others, named }: Pick<CloudQuestion, 'drivers' | 'named'> = {},
): Promise<Sweep[]> {
  const names = await driverNames(ws, cluster, others);
  const recent = ws.choice.leased === true ? undefined : ws.recent.get(ws, 'lists');
  if (recent !== undefined && names.every((name) => recent.some(({ driver }) => driver === name)))
    return named === undefined ? recent : onlyNamed(recent, named.names);

  const drivers = await (names.length > 1 ? isolatedListers(ws, names) : ws.drivers(names));
  const sweeps = await sweep(drivers, cluster.tag, signal, named);

  for (const one of sweeps.flatMap(({ down }) => down))
    ws.tell(
      // `driver_silent` fails the controller's check.
      isGivenUp(ws, cluster, one) ? 'deferred' : 'driver_silent',
      `${nameOfDown(one)} is unreachable, so its machines are shown as last seen: ${one.error.message}`,
    );
  return sweeps;
}

/**
 * The live status of the inventory's machines, beside those that only a cloud knows. Changes no record. With `names`,
 * the result may lack all other machines.
 */
export async function currentFleet(
  ws: WorkspaceView,
  cluster: ClusterView,
  names?: readonly string[] | null,
): Promise<MachineFleet> {
  const named = names == null ? undefined : lookupOf(cluster.state.machines, names);
  const sweeps = cluster.exists ? await listClouds(ws, cluster, ws.signal, { named }) : [];
  return mergeFleet(named === undefined ? cluster.state : withOnly(cluster.state, named.names), sweeps);
}

/** The state without the records of other machines, which a lookup would otherwise report as missing. */
export function withOnly(state: Readonly<ClusterState>, names: readonly string[]): ClusterState {
  const records = names.flatMap((name) => state.machines[name] ?? []);
  return { ...state, machines: Object.fromEntries(records.map((one) => [one.name, one])) };
}

interface CloudQuestion {
  readonly timeoutMs: number;
  readonly drivers?: readonly string[] | undefined;
  /** Limits the lists to these machines. */
  readonly named?: NamedMachines | undefined;
  /** Receives the reason why belt could not ask, for a command that cannot continue without the lists. */
  readonly onFailure?: (error: BeltError) => void;
}

/** Returns the lists, or null if a driver cannot be opened or a cloud does not answer within `timeoutMs`. */
export async function askClouds(
  ws: WorkspaceView,
  cluster: ClusterView,
  { timeoutMs, drivers, named, onFailure }: CloudQuestion,
): Promise<Sweep[] | null> {
  if (ws.ports.env['BELT_NO_CLOUD'] || ws.choice.grant !== undefined) return null;

  const deadline = within(timeoutMs, ws.signal);
  try {
    return await listClouds(ws, cluster, deadline, { drivers, named });
  } catch (error) {
    if (ws.signal.aborted || !(isBeltError(error) || deadline.aborted)) throw error;
    if (deadline.aborted)
      ws.tell('driver_silent', 'A cloud is unreachable, so belt uses the last known list of its machines');
    else if (isBeltError(error)) onFailure?.(error);
    return null;
  }
}

/** Returns the names of the agents whose machines no longer have these addresses. Empty without the clouds' lists. */
export async function findVacated(ws: WorkspaceView, agents: readonly AgentEndpoint[]): Promise<string[]> {
  const cluster = ws.cluster();
  const timeoutMs = cloudWaitMs('verified', Object.keys(cluster.state.machines).length);
  const sweeps = await askClouds(ws, cluster, { timeoutMs });
  if (sweeps === null) return [];

  const fleet = mergeFleet(cluster.state, sweeps);
  return agents.flatMap(({ machine, address }) => (hasVacatedAddress(fleet, machine, hostOf(address)) ? machine : []));
}
