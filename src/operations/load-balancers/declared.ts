/** The declared load balancers: read from a cluster file, and stored in the cluster for all operators. */
import { DRIVERS } from '../../../drivers/registry.ts';
import { BeltError } from '../../errors.ts';
import { defaultNames, type GroupEntry } from '../../planning/groups/specification.ts';
import type { DeclaredBalancer, DeclaredBalancers } from '../../planning/load-balancers/model.ts';
import type { BalancerEntries, BalancerEntry } from '../../planning/load-balancers/specification.ts';
import type { LoadBalancers } from '../../provision/load-balancers.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { balancersRecord, type StoredBalancers } from '../declaration/balancers-record.ts';
import { groupDrivers, withoutDriver } from '../../planning/groups/providers.ts';

export { balancersRecord, NO_BALANCERS, readStored, type StoredBalancers } from '../declaration/balancers-record.ts';

export async function writeStored(swarm: RecordClient, stored: StoredBalancers): Promise<void> {
  await balancersRecord.update(swarm, () => stored);
}

/** The drivers to ask for the cluster's balancers. Empty for a cluster that has none, so that no cloud is called. */
export const driversOf = ({ declared, former }: StoredBalancers): string[] => [
  ...new Set([...Object.values(declared).map(({ driver }) => driver), ...former]),
];

/** Combines the entries with their groups. A group's zones share the balancer of their region. */
export function resolveEntries(
  entries: BalancerEntries,
  groups: Readonly<Record<string, GroupEntry>>,
  configured: string,
): DeclaredBalancers {
  const resolve = (entry: BalancerEntry): DeclaredBalancer => {
    const group = groups[entry.group];
    const regions = [group?.regions ?? []].flat().map((place) => withoutDriver(place).split('/')[0] ?? '');
    const [driver = configured] = groupDrivers(group ?? {}, configured);
    const names = group?.names ?? defaultNames(entry.group, group ?? {});
    return { entry, driver, regions: [...new Set(regions)], names };
  };
  return Object.fromEntries(Object.entries(entries).map(([name, entry]) => [name, resolve(entry)]));
}

/** Throws `config` if the driver has no load balancers. */
export async function requireBalancers(ws: WorkspaceView, driver: string): Promise<LoadBalancers> {
  const cloud = await ws.beside(driver, 'loadBalancers');
  if (cloud !== null) return cloud;
  const able = Object.keys(DRIVERS).filter((name) => DRIVERS[name]?.loadBalancers !== undefined);
  throw new BeltError('config', `Driver ${driver} does not support load_balancers (supported: ${able.join(', ')})`, {
    hint: 'Remove load_balancers from the cluster file, and point your own load balancer or DNS records at the nodes.',
  });
}
