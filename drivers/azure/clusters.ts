/** Finds clusters by name, using the tags of their resources. */
import type { VirtualMachine } from '@azure/arm-compute';
import type { BeltError } from '../../src/errors.ts';
import type { ClusterName, ClusterTag, Machine } from '../../src/machines/machine.ts';
import { ListedInPart, type ListScope } from '../../src/provision/driver.ts';
import type { AzureApi } from './api.ts';
import { type Sweep, sweepCluster } from './sweep.ts';
import { locateScope } from './lookups.ts';
import { groupOf } from './network.ts';

/** Lists the machines of the cluster, or of all clusters with a name. `machineOf` builds each from one listing. */
export async function listClusterMachines(
  api: AzureApi,
  selector: ClusterTag | ClusterName,
  scope: ListScope,
  signal: AbortSignal,
  machineOf: (cluster: ClusterTag, vm: VirtualMachine, name: string, sweep: Sweep) => Machine,
): Promise<Machine[]> {
  const found: Machine[] = [];
  const down = new Map<string, BeltError>();
  for (const cluster of await clustersOf(api, selector, signal)) {
    const only = await locateScope(api, groupOf(cluster.clusterId), scope, signal);
    // A search for successors only requires their tags.
    const sweep = await sweepCluster(api, cluster, signal, scope.successors ? 'names' : 'all', only);
    for (const vm of sweep.machines) {
      const vmName = vm.name as string;
      found.push(machineOf(cluster, vm, sweep.names.get(vmName) ?? vmName, sweep));
    }
    for (const [region, error] of sweep.down) down.set(region, error);
  }
  if (down.size > 0) throw new ListedInPart(found, down);
  return found;
}

/** Returns the cluster, or all clusters with its name. The list of resource groups depends on no region. */
async function clustersOf(
  api: AzureApi,
  { cluster, clusterId }: ClusterTag | ClusterName,
  signal: AbortSignal,
): Promise<ClusterTag[]> {
  if (clusterId !== null) return [{ cluster, clusterId }];
  const groups = await api.all('groupRead', () => api.resources.resourceGroups.list({ abortSignal: signal }), signal);
  const tagged = groups.filter(({ tags }) => tags?.['belt.cluster'] === cluster);
  const ids = new Set(tagged.flatMap(({ tags }) => tags?.['belt.cluster-id'] ?? []));
  return [...ids].map((id) => ({ cluster, clusterId: id }));
}
