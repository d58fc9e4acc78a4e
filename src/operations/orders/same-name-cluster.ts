/** Detects an unknown cluster with the same name in the cloud. It is probably this cluster, created elsewhere. */
import { isBilled } from '../../../drivers/registry.ts';
import { BeltError, cmd } from '../../errors.ts';
import { clusterExists, viewCluster } from '../../state/cluster.ts';
import { DEFAULT_CLUSTER } from '../../state/home.ts';
import type { ClusterName, ClusterTag, Machine } from '../../machines/machine.ts';
import { type Driver, ListedInPart } from '../../provision/driver.ts';
import { compressNames } from '../../range/compress.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { mayNameStore } from '../../workspace/key-store-port.ts';

/** Throws `refused` if the cloud has another cluster of this name. `default` is exempt on drivers that cost nothing. */
export async function refuseSameNameCluster(ws: WorkspaceView, driver: Driver): Promise<void> {
  const name = ws.clusterName;
  const state = clusterExists(ws.home, name) ? viewCluster(ws.home, name) : null;
  const records = state === null ? [] : [...Object.values(state.machines), ...Object.values(state.orders)];
  if (records.some((record) => record.driver === driver.name)) return;
  if (name === DEFAULT_CLUSTER && !isBilled(driver.name)) return;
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
