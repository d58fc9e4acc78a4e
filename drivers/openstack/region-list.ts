/** The regions in which the cloud offers machines. */
import type { RegionList } from '../../src/provision/searched-regions.ts';
import { Cloud, type OpenStackPorts } from './cloud.ts';
import type { OpenStackOptions } from './options.ts';

/** Reads the regions from the catalog returned at login. */
export function createRegionList(options: OpenStackOptions, ports: OpenStackPorts = {}): RegionList {
  const cloud = new Cloud({ ...options, regions: undefined }, ports);
  return (signal) => cloud.regionNames(signal);
}
