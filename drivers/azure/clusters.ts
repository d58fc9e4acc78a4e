/** Finds clusters by name, using the tags of their resources. */
import type { VirtualMachine } from '@azure/arm-compute';
import type { ClusterName, ClusterTag, Machine } from '../../src/machines/machine.ts';
import type { AzureApi } from './api.ts';
import { type Sweep, sweepCluster } from './sweep.ts';

/** Lists the machines of the cluster, or of all clusters with a name. `machineOf` builds each from one listing. */
export async function listClusterMachines(
  api: AzureApi,
  selector: ClusterTag | ClusterName,
  signal: AbortSignal,
  machineOf: (cluster: ClusterTag, vm: VirtualMachine, name: string, sweep: Sweep) => Machine,
): Promise<Machine[]> {
  const found: Machine[] = [];
  for (const cluster of await clustersOf(api, selector, signal)) {
    const sweep = await sweepCluster(api, cluster, signal);
    for (const vm of sweep.machines) {
      const vmName = vm.name as string;
      found.push(machineOf(cluster, vm, sweep.names.get(vmName) ?? vmName, sweep));
    }
  }
  return found;
}

/**
 * Returns the cluster, or all clusters with its name that have machines. Scale set members may lack tags for a while.
 */
async function clustersOf(
  api: AzureApi,
  { cluster, clusterId }: ClusterTag | ClusterName,
  signal: AbortSignal,
): Promise<ClusterTag[]> {
  if (clusterId !== null) return [{ cluster, clusterId }];
  const options = { abortSignal: signal };
  const machines = await api.all('listVm', () => api.compute.virtualMachines.listAll(options), signal);
  const sets = await api.all('listVm', () => api.compute.virtualMachineScaleSets.listAll(options), signal);
  const tagged = [...machines, ...sets].filter(({ tags }) => tags?.['belt.cluster'] === cluster);
  const ids = new Set(tagged.flatMap(({ tags }) => tags?.['belt.cluster-id'] ?? []));
  return [...ids].map((id) => ({ cluster, clusterId: id }));
}
