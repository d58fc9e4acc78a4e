/** The subscription's vCPU quota and usage in each region. */
import type { Allowance, Allowances } from '../../src/provision/allowance.ts';
import { AzureApi, type AzurePorts } from './api.ts';
import type { AzureOptions } from './options.ts';

/** Makes one call per region. Spot machines have a separate quota and do not count toward the regular one. */
export function createAllowances(options: AzureOptions, ports: AzurePorts = {}): Allowances {
  return async (regions, signal, spot) => {
    const api = (await AzureApi.open(options, ports)).look();
    const found: Allowance[] = [];
    const which = spot ? 'lowPriorityCores' : 'cores';
    for (const region of regions) {
      const list = () => api.compute.usage.list(region, { abortSignal: signal });
      const cores = (await api.all('groupRead', list, signal)).find(({ name }) => name.value === which);
      if (cores !== undefined) found.push({ of: 'vCPUs', region, most: cores.limit, used: cores.currentValue });
    }
    return found;
  };
}
