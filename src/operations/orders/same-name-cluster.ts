/** Detects an unknown cluster with the same name in the cloud. It is probably this cluster, created elsewhere. */
import { isBilled } from '../../../drivers/registry.ts';
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { clusterExists, viewCluster } from '../../state/cluster.ts';
import { DEFAULT_CLUSTER } from '../../state/home.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { isSameMachine } from '../../machines/identity.ts';
import { type ClusterName, type ClusterTag, type Machine, machineKey } from '../../machines/machine.ts';
import { type Driver, ListedInPart } from '../../provision/driver.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterDrivers } from '../../workspace/inventory/clouds.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { mayNameStore } from '../../workspace/key-store-port.ts';

/** Several projects can have a cluster `default` on a driver that costs nothing. */
const mayShareName = (ws: WorkspaceView, driver: Driver): boolean =>
  ws.clusterName === DEFAULT_CLUSTER && !isBilled(driver.name);

/** Throws `refused` if the cloud has another cluster of this name. */
export async function refuseSameNameCluster(ws: WorkspaceView, driver: Driver): Promise<void> {
  const name = ws.clusterName;
  const state = clusterExists(ws.home, name) ? viewCluster(ws.home, name) : null;
  const records = state === null ? [] : [...Object.values(state.machines), ...Object.values(state.orders)];
  if (records.some((record) => record.driver === driver.name)) return;
  if (mayShareName(ws, driver)) return;
  const existing = await listed(driver, { cluster: name, clusterId: null }, ws.signal);
  if (existing.length === 0) return;
  // A matching cluster ID means that this folder owns the machines and has only lost its records.
  if (state !== null && (await listed(driver, { cluster: name, clusterId: state.cluster.id }, ws.signal)).length > 0)
    return;
  const names = compressNames(existing.map((machine) => machine.name));
  if (ws.choice.declared !== undefined && mayNameStore(ws.choice.declared))
    throw new BeltError(
      'refused',
      `${driver.name} has machines of cluster ${name} (${names}), but its store does not have that cluster. Nothing was changed.`,
      {
        hint: {
          commands: [cmd`\${EDITOR:-vi} ${ws.choice.declared.name}`],
          text: 'Check the value of store. To add or move a store, run belt apply in a folder that has the keys: run belt ls there with the previous cluster file first. If the cluster was removed, belt destroy removes these machines too.',
        },
      },
    );

  const message = `${driver.name} already has a cluster ${name} that was created from another directory: ${names}. Nothing was changed.`;
  throw new BeltError(
    'refused',
    `${message}\nTo manage that cluster, copy .belt/${name} from that directory to this one, or use belt swarm adopt USER@MANAGER if it is lost. Otherwise use another name.`,
    { hint: { commands: [cmd`belt swarm adopt --help`, cmd`belt cluster new ${name.slice(0, 30)}-2`] } },
  );
}

/** The machines of another cluster with this name. Without a store, nothing stops two first applies at the same time. */
export async function findOtherCluster(ws: WorkspaceView, driver: Driver): Promise<Machine[]> {
  if (usesOwnServers(driver.name) || mayShareName(ws, driver)) return [];

  const { state, tag } = ws.cluster();
  const named = await driver.list({ cluster: ws.clusterName, clusterId: null }, ws.signal);
  const unrecorded = named.filter((machine) => !isSameMachine(machine, state.machines[machine.name]));
  if (unrecorded.length === 0) return [];

  const own = new Set((await driver.list(tag, ws.signal)).map(machineKey));
  return unrecorded.filter((machine) => !own.has(machineKey(machine)));
}

export async function warnOfOtherCluster(ws: WorkspaceView): Promise<void> {
  for (const driver of await clusterDrivers(ws, ws.cluster())) {
    const others = await findOtherCluster(ws, driver).catch(failureIn);
    if (isBeltError(others) || others.length === 0) continue;

    const names = compressNames([...new Set(others.map(({ name }) => name))]);
    ws.tell(
      'machines_billed',
      `${driver.name} has a second cluster ${ws.clusterName}, created from another directory: ${names}. Run belt destroy in one of the two directories.`,
    );
  }
}

/** Lists machines, and returns partial results if a region is unreachable. */
async function listed(
  driver: Driver,
  cluster: ClusterTag | ClusterName,
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  try {
    return await driver.list(cluster, signal);
  } catch (error) {
    if (error instanceof ListedInPart) return error.machines;
    throw error;
  }
}
