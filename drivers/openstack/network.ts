/**
 * The cluster's network: either an existing one, or a dedicated one with a subnet and an external router, found by name
 * or created.
 */
import { hash } from 'node:crypto';
import { eachOf } from '../../src/concurrency/fan-out.ts';
import { BeltError, cmd } from '../../src/errors.ts';
import { partName, usedByOthers } from '../../src/provision/parts.ts';
import { FloatingIp, Network, Port, Router, Subnet } from './responses.ts';
import type { OpenStackRegion } from './api.ts';
import { ensure, removeWhenUnused, retryWhileInUse } from './ensure.ts';
import { hasStatus, isRefusedFor, safeNames } from './errors.ts';
import { hasFloatingIps, type OpenStackOptions } from './options.ts';
import { ownerDescription } from './tags.ts';

/** The network of a region's machines. */
export interface RegionNetwork {
  readonly network: string;
  readonly subnet: string | null;
  /** The network that provides floating IPs, or null if the machines get none. */
  readonly floatingFrom: string | null;
}

/** Finds or creates the network. Throws `config` if the options name a missing resource or are ambiguous. */
export async function ensureRegionNetwork(
  region: OpenStackRegion,
  clusterId: string,
  options: OpenStackOptions,
  signal: AbortSignal,
): Promise<RegionNetwork> {
  const usesFloatingIps = hasFloatingIps(options);
  if (options.network !== undefined) {
    const network = await findNetwork(region, 'network', options.network, signal);
    const floatingFrom = usesFloatingIps ? (await findExternal(region, options, signal)).id : null;
    return { network: network.id, subnet: network.subnets[0] ?? null, floatingFrom };
  }
  const external = await findExternal(region, options, signal);
  const [subnet, router] = await Promise.all([
    ensureSubnet(region, clusterId, options, signal),
    ensureRouter(region, clusterId, external.id, signal),
  ]);
  const attach = `/routers/${router.id}/add_router_interface`;
  await region.call('neutron', 'PUT', attach, { body: { subnet_id: subnet.id } }, signal).catch((error: unknown) => {
    // "Router already has a port on subnet": an earlier run did it.
    if (!isRefusedFor(error, 'router_has_port')) throw error;
  });
  return { network: subnet.network_id, subnet: subnet.id, floatingFrom: usesFloatingIps ? external.id : null };
}

const markedBody = (clusterId: string): object => ({
  name: partName(clusterId),
  description: ownerDescription(clusterId),
});

/** Finds or creates the subnet of the cluster's dedicated network. */
async function ensureSubnet(
  region: OpenStackRegion,
  clusterId: string,
  options: OpenStackOptions,
  signal: AbortSignal,
): Promise<Subnet> {
  const network = {
    find: async () => (await ownNetworks(region, clusterId, signal))[0],
    service: 'neutron',
    path: '/networks',
    key: 'network',
    body: markedBody(clusterId),
    schema: Network,
  } as const;
  const { id: network_id } = await ensure(region, network, signal);
  const subnet = {
    find: async () => (await region.all('neutron', '/subnets', Subnet, signal, { network_id }))[0],
    service: 'neutron',
    path: '/subnets',
    key: 'subnet',
    body: {
      ...markedBody(clusterId),
      network_id,
      ip_version: 4,
      cidr: rangeOf(clusterId, region.name),
      ...(options.dns.length === 0 ? {} : { dns_nameservers: options.dns }),
    },
    schema: Subnet,
  } as const;
  return ensure(region, subnet, signal);
}

function ensureRouter(
  region: OpenStackRegion,
  clusterId: string,
  external: string,
  signal: AbortSignal,
): Promise<Router> {
  const router = {
    find: async () => (await ownRouters(region, clusterId, signal))[0],
    service: 'neutron',
    path: '/routers',
    key: 'router',
    body: { ...markedBody(clusterId), external_gateway_info: { network_id: external } },
    schema: Router,
  } as const;
  return ensure(region, router, signal);
}

/**
 * Returns a /16, which fits thousands of machines. It is derived from the cluster and region, so clusters rarely
 * overlap if they are connected later.
 */
function rangeOf(clusterId: string, region: string): string {
  const byte = hash('sha256', `${clusterId} ${region}`, 'buffer')[0] as number;
  return `10.${20 + (byte % 236)}.0.0/16`;
}

const isId = (text: string): boolean => /^[0-9a-f]{8}-?([0-9a-f]{4}-?){3}[0-9a-f]{12}$/.test(text);

/** Finds a network by name or id. Throws `config`, listing the available networks. */
export async function findNetwork(
  region: OpenStackRegion,
  key: 'network' | 'external_network',
  nameOrId: string,
  signal: AbortSignal,
): Promise<Network> {
  const query = isId(nameOrId) ? { id: nameOrId } : { name: nameOrId };
  const found = await region.all('neutron', '/networks', Network, signal, query);
  const [network] = found;
  if (network !== undefined && found.length === 1) return network;
  if (network !== undefined)
    throw ambiguousNetwork(`${region.name} has ${found.length} networks named '${nameOrId}'`, key, found, 'id');
  const names = (await region.all('neutron', '/networks', Network, signal)).map(({ name }) => name).slice(0, 10);
  throw new BeltError(
    'config',
    `${region.name} has no network '${nameOrId}' (available: ${names.join(', ') || 'none'})`,
    {
      hint: `Set ${key} to an available network.`,
    },
  );
}

/** Builds the error that lists the networks and asks the user to choose one. */
function ambiguousNetwork(message: string, key: string, networks: readonly Network[], by: 'id' | 'name'): BeltError {
  const choices = safeNames(networks.map((network) => network[by]));
  const [first] = choices;
  if (first === undefined) return new BeltError('config', message, { hint: cmd`openstack network list` });
  return new BeltError('config', `${message} (available: ${choices.join(', ')})`, {
    hint: cmd`belt cluster update openstack.${key}=${first}`,
  });
}

/** Finds the external network. */
export async function findExternal(
  region: OpenStackRegion,
  options: OpenStackOptions,
  signal: AbortSignal,
): Promise<Network> {
  if (options.external_network !== undefined)
    return findNetwork(region, 'external_network', options.external_network, signal);
  const external = await region.all('neutron', '/networks', Network, signal, { 'router:external': 'true' });
  const [only] = external;
  if (only !== undefined && external.length === 1) return only;
  if (only !== undefined)
    throw ambiguousNetwork(
      `${region.name} has ${external.length} external networks`,
      'external_network',
      external,
      'name',
    );
  const shared = await region.all('neutron', '/networks', Network, signal, { shared: 'true' });
  throw ambiguousNetwork(`${region.name} has no external network for the cluster's router`, 'network', shared, 'name');
}

export function ownNetworks(region: OpenStackRegion, clusterId: string, signal: AbortSignal): Promise<Network[]> {
  return region.all('neutron', '/networks', Network, signal, { description: ownerDescription(clusterId) });
}
export function ownRouters(region: OpenStackRegion, clusterId: string, signal: AbortSignal) {
  return region.all('neutron', '/routers', Router, signal, { description: ownerDescription(clusterId) });
}
export function ownPorts(region: OpenStackRegion, clusterId: string, signal: AbortSignal): Promise<Port[]> {
  return region.all('neutron', '/ports', Port, signal, { description: ownerDescription(clusterId) });
}
export function ownFloatingIps(
  region: OpenStackRegion,
  clusterId: string,
  signal: AbortSignal,
  filter: { readonly port_id?: string } = {},
): Promise<FloatingIp[]> {
  return region.all('neutron', '/floatingips', FloatingIp, signal, {
    ...filter,
    description: ownerDescription(clusterId),
  });
}

/** Detaches a router from its networks and removes it. */
export async function removeRouter(region: OpenStackRegion, id: string, signal: AbortSignal): Promise<void> {
  const interfaces = (await region.all('neutron', '/ports', Port, signal, { device_id: id })).filter(isRouterInterface);
  for (const { id: port_id } of interfaces)
    await retryWhileInUse(
      region,
      async () => {
        await region
          .call('neutron', 'PUT', `/routers/${id}/remove_router_interface`, { body: { port_id } }, signal)
          .catch((error: unknown) => {
            if (!hasStatus(error, 404)) throw error;
          });
      },
      signal,
    );
  await removeWhenUnused(region, 'neutron', `/routers/${id}`, signal);
}

/** Lists foreign ports that depend on the cluster's network, because they are in it or use its router. */
export async function foreignPorts(region: OpenStackRegion, clusterId: string, signal: AbortSignal): Promise<string[]> {
  const networks = (await ownNetworks(region, clusterId, signal)).map(({ id }) => id);
  const routers = (await ownRouters(region, clusterId, signal)).map(({ id }) => id);
  const portsOf = async (key: 'network_id' | 'device_id', ids: readonly string[]): Promise<readonly Port[]> =>
    ids.length === 0 ? [] : region.all('neutron', '/ports', Port, signal, { [key]: ids });
  const inside = (await portsOf('network_id', networks)).filter(
    ({ description }) => description !== ownerDescription(clusterId),
  );
  const interfaces = (await portsOf('device_id', routers)).filter(isRouterInterface);
  const routed = interfaces.filter(({ network_id: network }) => !networks.includes(network));
  return [...inside.filter(isMachinePort), ...routed].map(({ id }) => `port ${id}`);
}

/** Whether the port is for a machine, and not one of Neutron's own ports for routers, DHCP and similar services. */
export const isMachinePort = ({ device_owner: owner }: Port): boolean => !/^network:/.test(owner ?? '');
const isRouterInterface = ({ device_owner: owner }: Port): boolean => owner?.includes('router_interface') === true;

/**
 * Removes the cluster's network and its resources in dependency order. Keeps the network and router if foreign ports
 * depend on them.
 */
export async function removeRegionNetwork(
  region: OpenStackRegion,
  clusterId: string,
  signal: AbortSignal,
): Promise<void> {
  const remove = (path: string) => (one: { readonly id: string }) =>
    removeWhenUnused(region, 'neutron', `${path}/${one.id}`, signal);
  await eachOf(await ownFloatingIps(region, clusterId, signal), remove('/floatingips'));
  await eachOf(await ownPorts(region, clusterId, signal), remove('/ports'));
  const others = await foreignPorts(region, clusterId, signal);
  if (others.length > 0) throw usedByOthers(`network ${partName(clusterId)}`, others);
  await eachOf(await ownRouters(region, clusterId, signal), ({ id }) => removeRouter(region, id, signal));
  await eachOf(await ownNetworks(region, clusterId, signal), remove('/networks'));
}
