/**
 * Spread placement groups, whose servers run on different physical hosts. A running server cannot join one, and a
 * machine's role is not known yet when it is created. So the first ten machines of every name range are spread, which
 * includes all managers.
 */
import type { ClusterTag, OrderedMachine } from '../../src/machines/machine.ts';
import { partName } from '../../src/provision/parts.ts';
import type { Api } from './api.ts';
import { ignoring } from './errors.ts';
import { createOwned, owned } from './resources.ts';
import { PlacementGroup } from './schemas.ts';

const SERVERS_MAX = 10;

/** `mg0` and `mg1` share a group, and so do all names without a number. */
function groupName({ clusterId }: ClusterTag, machine: string): string {
  const stem = /^(\D{1,32}?)-*\d/.exec(machine.toLowerCase())?.[1];
  return stem === undefined ? partName(clusterId) : `${partName(clusterId)}-${stem}`;
}

/** Returns the group ID of each machine that gets one, by name. A project at its limit of groups spreads no more. */
export async function assignGroups(
  api: Api,
  cluster: ClusterTag,
  machines: readonly OrderedMachine[],
): Promise<Map<string, number>> {
  const assigned = new Map<string, number>();
  if (!api.options.spread) return assigned;
  const groups = await owned(api, 'placement_group', PlacementGroup, cluster);
  for (const [name, members] of Map.groupBy(machines, (machine) => groupName(cluster, machine.name))) {
    const group =
      groups.find((one) => one.name === name) ??
      (await createOwned(api, 'placement_group', PlacementGroup, cluster, { name, type: 'spread' }).catch(
        ignoring('resource_limit_exceeded'),
      ));
    if (group === null) continue;
    const free = Math.max(0, SERVERS_MAX - group.servers.length);
    for (const machine of members.slice(0, free)) assigned.set(machine.name, group.id);
  }
  return assigned;
}
