/** The locations in which the subscription can create machines. */
import type { RegionList } from '../../src/provision/searched-regions.ts';
import { AzureApi, type AzurePorts } from './api.ts';
import type { AzureOptions } from './options.ts';

/** Lists the locations by their configuration names: `West Europe` is `westeurope`. */
export function createRegionList(options: AzureOptions, ports: AzurePorts = {}): RegionList {
  return async (signal) => {
    const api = (await AzureApi.open(options, ports)).look();
    const { resourceTypes = [] } = await api.call(
      'groupRead',
      () => api.resources.providers.get('Microsoft.Compute', { abortSignal: signal }),
      signal,
    );
    const machines = resourceTypes.find(({ resourceType }) => resourceType === 'virtualMachines');
    return (machines?.locations ?? []).map((name) => name.toLowerCase().replaceAll(' ', '')).sort();
  };
}
