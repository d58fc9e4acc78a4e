/**
 * Keeps the settings that a machine's record copies, such as `ssh_user`, equal to the configuration. Every login reads
 * the record. The configuration always wins, so correcting a wrong value restores the access.
 */
import { findDriver } from '../../../drivers/registry.ts';
import { inForce, type Settings } from '../../config/settings.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { isUnwritable } from '../../files/atomic-file.ts';
import { traitsOf, usesOwnServers } from '../../machines/driver-traits.ts';
import { isSameMachine } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import { joinHostPort, parseAddress, splitHostPort } from '../../net/addresses.ts';
import { SSH_PORT } from '../../net/ports.ts';
import type { HostEntry } from '../../planning/adoption/host-entry.ts';
import { clusterExists, viewCluster } from '../../state/cluster.ts';
import { readInventoryFile, updateInventoryFile } from '../../state/inventory-file.ts';
import type { ClusterState } from '../../state/state.ts';
import { SILENT } from '../listener.ts';
import type { Workspace, WorkspaceView } from '../workspace.ts';
import { askClouds } from './clouds.ts';
import { cloudWaitMs } from './needs.ts';

type Copied = Partial<Pick<Machine, 'sshUser' | 'sshPort' | 'network' | 'region' | 'datacenter'>>;

export interface RecordChange {
  readonly machine: Machine;
  readonly values: Copied;
}

/** The machines as they are stored, without what this command only assumes. */
function storedMachines({ home, clusterName }: WorkspaceView): Machine[] {
  return clusterExists(home, clusterName) ? Object.values(viewCluster(home, clusterName).machines) : [];
}

/** The ID of the machine that a host becomes. */
export const endpointOf = ({ address, port }: HostEntry): string => joinHostPort(address, port ?? SSH_PORT);

function changeOf(machine: Machine, values: Copied): RecordChange[] {
  const differs = Object.entries(values).some(([key, value]) => machine[key as keyof Copied] !== value);
  return differs ? [{ machine, values }] : [];
}

async function hostChanges(ws: WorkspaceView, settings: Settings, machines: Machine[]): Promise<RecordChange[]> {
  const options = await ws.driverOptions('generic', settings);
  const hosts = options['hosts'] as HostEntry[];
  const byId = new Map(hosts.map((host) => [endpointOf(host), host]));
  const byName = new Map(hosts.map((host) => [host.name, host]));
  const hasUser = inForce(settings, 'generic', 'ssh_user') !== undefined;

  return machines.flatMap((machine) => {
    const host = byId.get(machine.id) ?? byName.get(machine.name);
    // An entry with another address may describe a successor. The inventory decides that.
    if (host === undefined || host.address !== splitHostPort(machine.id)?.host) return [];

    // The user and port of a host name may come from the ~/.ssh/config of another computer.
    const isLiteral = parseAddress(host.address) !== null;
    const sshUser = host.user ?? (hasUser || isLiteral ? String(options['ssh_user']) : machine.sshUser);
    const sshPort = host.port ?? (isLiteral ? SSH_PORT : machine.sshPort);
    const network = `generic:${host.network ?? options['network']}`;
    const place = host.region === undefined ? {} : { region: host.region, datacenter: `generic:${host.region}` };
    return changeOf(machine, { sshUser, sshPort, network, ...place });
  });
}

/** The configured user, or the driver's default. Undefined if each machine's image decides. */
async function userOn(ws: WorkspaceView, settings: Settings, driver: string): Promise<string | undefined> {
  const block = await findDriver(driver, ws.ports.env)?.block();
  const schema = block?.schema.entries['ssh_user'];
  if (schema === undefined) return undefined;

  const isRegistered = ws.ports.drivers?.[driver] === undefined;
  const fallback = isRegistered && 'default' in schema ? schema.default : undefined;
  return (inForce(settings, driver, 'ssh_user')?.value ?? fallback) as string | undefined;
}

/** The stored records that differ from `settings`. Throws `config`. */
export async function recordChanges(ws: WorkspaceView, settings: Settings): Promise<RecordChange[]> {
  const changes: RecordChange[] = [];
  for (const [driver, machines] of Map.groupBy(storedMachines(ws), ({ driver }) => driver)) {
    if (usesOwnServers(driver)) changes.push(...(await hostChanges(ws, settings, machines)));
    else if (takesUser(driver)) {
      const sshUser = await userOn(ws, settings, driver);
      if (sshUser !== undefined) changes.push(...machines.flatMap((machine) => changeOf(machine, { sshUser })));
    }
  }
  return changes;
}

/** Simulated machines have one user. */
const takesUser = (driver: string): boolean =>
  traitsOf(driver).managesMachines && !['local', 'docker'].includes(driver);

export function applyRecordChanges({ machines }: ClusterState, changes: readonly RecordChange[]): void {
  for (const { machine, values } of changes) {
    const record = machines[machine.name];
    if (record !== undefined && isSameMachine(record, machine)) machines[machine.name] = { ...record, ...values };
  }
}

/** If the folder is locked or read-only, the changes hold for this command only. Returns whether they are stored. */
async function storeChanges(ws: Workspace, changes: readonly RecordChange[]): Promise<boolean> {
  if (changes.length === 0) return true;
  ws.unsaved.add(ws.cluster().files.folder, (state) => applyRecordChanges(state, changes));
  // The keys of a cluster file count only for this command, until `belt apply` has stored them.
  if (ws.choice.declared !== undefined || ws.choice.dryRun === true) return false;

  try {
    await ws.change(({ store }) => store.change((state) => applyRecordChanges(state, changes)));
    return true;
  } catch (error) {
    if (ws.signal.aborted || !(isBeltError(error) || isUnwritable(error))) throw error;
    return false;
  }
}

/** After `ssh_user` is removed, only the cloud knows the user of each machine's image. */
async function followImageUsers(ws: Workspace, settings: Settings): Promise<void> {
  if (ws.choice.declared !== undefined || ws.choice.dryRun === true) return;
  const { folder } = ws.cluster().files;
  const machines = storedMachines(ws).filter(({ driver }) => takesUser(driver));
  const drivers = [...new Set(machines.map(({ driver }) => driver))];
  const configured = drivers.filter((driver) => inForce(settings, driver, 'ssh_user') !== undefined);
  const { driversWithUser: noted = [] } = readInventoryFile(folder);

  const removed: string[] = [];
  for (const driver of drivers.filter((one) => noted.includes(one)))
    if ((await userOn(ws, settings, driver)) === undefined) removed.push(driver);

  const pending = removed.length === 0 || (await takeListedUsers(ws, removed)) ? [] : removed;
  const driversWithUser = [...configured, ...pending].sort();
  if (driversWithUser.join() !== noted.join()) updateInventoryFile(folder, { driversWithUser });
}

/** Returns false if a cloud did not answer, or the records could not be stored. */
async function takeListedUsers(ws: Workspace, drivers: readonly string[]): Promise<boolean> {
  const { state } = ws.cluster();
  const timeoutMs = cloudWaitMs('listed', Object.keys(state.machines).length);
  const sweeps = (await askClouds(ws, ws.cluster(), { timeoutMs }))?.filter(({ driver }) => drivers.includes(driver));
  if (sweeps === undefined) return false;

  const changes = sweeps
    .flatMap(({ machines }) => machines)
    .flatMap((listed) => {
      const record = state.machines[listed.name];
      return record !== undefined && isSameMachine(record, listed) ? changeOf(record, { sshUser: listed.sshUser }) : [];
    });
  return (await storeChanges(ws, changes)) && sweeps.every(({ down }) => down.length === 0);
}

/** Updates the records. An invalid configuration changes nothing, and is left for the command to report. */
export async function followSettings(ws: Workspace): Promise<void> {
  const follow = async (): Promise<void> => {
    const isCurrent = (await recordChanges(ws, await ws.settings())).length === 0;
    // A workspace keeps the settings that it has read first, and must not undo a later change with them.
    const current = isCurrent ? ws : ws.with({}, { listener: SILENT });
    const settings = await current.settings();
    if (!isCurrent) await storeChanges(current, await recordChanges(current, settings));
    await followImageUsers(current, settings);
  };
  await follow().catch(failureIn);
}
