/** Private networks. A network spans the locations of one network zone, and the cluster adds another when it is full. */
import { hash } from 'node:crypto';

import { BeltError, cmd } from '../../src/errors.ts';
import type { ClusterTag, OrderedMachine } from '../../src/machines/machine.ts';
import { partName } from '../../src/provision/parts.ts';
import type { Api } from './api.ts';
import { createOwned, owned } from './resources.ts';
import { Location, Network } from './schemas.ts';

/** Servers and load balancers in one network. */
const MEMBERS_MAX = 100;

const hasRoom = ({ servers, load_balancers }: Network, planned = 0): boolean =>
  servers.length + load_balancers.length + planned < MEMBERS_MAX;
const isIn = ({ subnets }: Network, zone: string): boolean => subnets.some((one) => one.network_zone === zone);
const rangeOf = (address: string): string => `${address.split('.').slice(0, 2).join('.')}.0.0/16`;

/** `eu-central` for the first network of a zone, then `eu-central-2`. */
export const shortName = ({ clusterId }: ClusterTag, { name }: Network): string =>
  name.startsWith(`${partName(clusterId)}-`) ? name.slice(partName(clusterId).length + 1) : 'renamed';

/** Returns the network zone of a location, and throws `config` for an unknown one. */
async function zoneFinder(api: Api): Promise<(region: string) => string> {
  const zones = new Map((await api.list('location', Location)).map((one) => [one.name, one.network_zone]));
  return (region) => {
    const zone = zones.get(region);
    if (zone !== undefined) return zone;
    throw new BeltError('config', `Unknown location ${region}. Available locations: ${[...zones.keys()].join(', ')}`, {
      hint: cmd`belt cluster config`,
    });
  };
}

/** A range that the cluster does not use yet. It avoids the start of 10.0.0.0/8, where Docker puts overlay networks. */
function freeRange(name: string, networks: readonly Network[]): string {
  const start = hash('sha256', name, 'buffer')[0] ?? 0;
  const ranges = Array.from({ length: 192 }, (_, step) => `10.${32 + ((start + step) % 192)}.0.0/16`);
  const range = ranges.find((one) => networks.every(({ ip_range }) => ip_range !== one));
  if (range === undefined) throw new BeltError('driver_quota', 'The cluster has no free range for another network');
  return range;
}

function createNetwork(api: Api, cluster: ClusterTag, zone: string, networks: readonly Network[], address?: string) {
  const first = `${partName(cluster.clusterId)}-${zone}`;
  let name = first;
  for (let n = 2; networks.some((one) => one.name === name); n += 1) name = `${first}-${n}`;
  const range = address === undefined ? freeRange(name, networks) : rangeOf(address);
  const subnets = [{ type: 'cloud', network_zone: zone, ip_range: range }];
  return createOwned(api, 'network', Network, cluster, { name, ip_range: range, subnets });
}

/** Chooses or creates a network for each machine, by name. A machine with an address gets the network that has it. */
export async function assignNetworks(
  api: Api,
  cluster: ClusterTag,
  machines: readonly OrderedMachine[],
): Promise<Map<string, Network>> {
  const zoneOf = await zoneFinder(api);
  const networks = await owned(api, 'network', Network, cluster);
  const planned = new Map<Network, number>();
  const assigned = new Map<string, Network>();
  for (const { name, region, privateIpv4: address } of machines) {
    const zone = zoneOf(region);
    const fits = (one: Network): boolean =>
      isIn(one, zone) && (address === undefined ? hasRoom(one, planned.get(one)) : one.ip_range === rangeOf(address));
    const network = networks.find(fits) ?? (await createNetwork(api, cluster, zone, networks, address));
    if (!networks.includes(network)) networks.push(network);
    planned.set(network, (planned.get(network) ?? 0) + 1);
    assigned.set(name, network);
  }
  return assigned;
}

/** The network for a load balancer: the one with most of its members, among those that are not full. */
export async function networkForBalancer(
  api: Api,
  cluster: ClusterTag,
  region: string,
  members: readonly number[],
): Promise<Network | undefined> {
  const zone = (await zoneFinder(api))(region);
  const share = ({ servers }: Network): number => members.filter((id) => servers.includes(id)).length;
  const networks = await owned(api, 'network', Network, cluster);
  return networks.filter((one) => isIn(one, zone) && hasRoom(one)).sort((a, b) => share(b) - share(a))[0];
}
