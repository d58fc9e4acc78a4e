/** Looks for a declared cluster that this directory has no keys for, as in a fresh clone of its project. */
import { declaredDrivers, HOSTS_DRIVER } from '../../planning/groups/providers.ts';
import { clusterExists } from '../../state/cluster.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { declaredName, onDeclared, readDeclared } from '../declaration/declared.ts';
import { refuseRunningCluster } from '../hosts/running-cluster.ts';
import { refuseSameNameCluster } from '../orders/same-name-cluster.ts';

/**
 * Whether the cluster file's cluster has neither a folder here nor machines. Throws `refused` if it only has machines,
 * and `config` or a driver's error if that cannot be checked.
 */
export async function isDeclaredClusterGone(base: Workspace): Promise<boolean> {
  const { home, clusterName } = onDeclared(base);
  if (clusterExists(home, clusterName) || declaredName(base) !== clusterName) return false;

  const { ws, groups } = await readDeclared(base, undefined);
  for (const driver of declaredDrivers(groups, (await ws.settings()).driver)) {
    if (driver === HOSTS_DRIVER) await refuseRunningCluster(ws);
    else await refuseSameNameCluster(ws, await ws.driver(driver));
  }
  return true;
}
