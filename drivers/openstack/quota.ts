/** The project's server and vCPU quotas and usage in each region. */
import * as v from 'valibot';

import type { Quota, QuotaReader } from '../../src/provision/quota.ts';
import { Cloud, type OpenStackPorts } from './cloud.ts';
import type { OpenStackOptions } from './options.ts';

const Limits = v.object({
  limits: v.object({
    absolute: v.object({
      maxTotalInstances: v.number(),
      totalInstancesUsed: v.number(),
      maxTotalCores: v.number(),
      totalCoresUsed: v.number(),
    }),
  }),
});

/** Makes one call per region. */
export function createQuotaReader(options: OpenStackOptions, ports: OpenStackPorts = {}): QuotaReader {
  const cloud = new Cloud(options, ports);
  return async (regions, signal) => {
    const found: Quota[] = [];
    for (const region of regions) {
      const { absolute: limits } = (await cloud.region(region).failFast().read('nova', '/limits', Limits, signal))
        .limits;
      found.push(
        { of: 'machines', region, most: limits.maxTotalInstances, used: limits.totalInstancesUsed },
        { of: 'vCPUs', region, most: limits.maxTotalCores, used: limits.totalCoresUsed },
      );
    }
    // Nova writes -1 for no limit.
    return found.filter(({ most }) => most >= 0);
  };
}
