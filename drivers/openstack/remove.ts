/** Removes a cluster's resources in a region, other than servers, in dependency order. */
import { eachOf } from '../../src/concurrency/fan-out.ts';
import type { OpenStackRegion } from './api.ts';
import { removeGroups } from './groups.ts';
import { removeRegionNetwork } from './network.ts';
import { removeNovaResources } from './nova-resources.ts';

/** Runs every removal step, then throws the first failure. */
export function removeCluster(region: OpenStackRegion, clusterId: string, signal: AbortSignal): Promise<void> {
  const steps = [removeRegionNetwork, removeGroups, removeNovaResources];
  return eachOf(steps, (remove) => remove(region, clusterId, signal), 1);
}
