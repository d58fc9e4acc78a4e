/** The subscription's vCPU quota and usage in each region. */
import type { Quota, QuotaReader } from '../../src/provision/quota.ts';
import { AzureApi, type AzurePorts } from './api.ts';
import type { AzureOptions } from './options.ts';

/** Makes one call per region. Spot machines have a separate quota and do not count toward the regular one. */
export function createQuotaReader(options: AzureOptions, ports: AzurePorts = {}): QuotaReader {
  return async (regions, signal, spot) => {
    const api = (await AzureApi.open(options, ports)).look();
    const found: Quota[] = [];
    const quotaName = spot ? 'lowPriorityCores' : 'cores';
    for (const region of regions) {
      const list = () => api.compute.usage.list(region, { abortSignal: signal });
      const cores = (await api.all('groupRead', list, signal)).find(({ name }) => name.value === quotaName);
      if (cores !== undefined) found.push({ of: 'vCPUs', region, most: cores.limit, used: cores.currentValue });
    }
    return found;
  };
}
