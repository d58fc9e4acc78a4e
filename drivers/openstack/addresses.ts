/**
 * Ports and floating IPs of servers. A port is created before its server for three reasons: it references security
 * groups by id rather than by ambiguous name, its address can be chosen, and a duplicate server request fails because
 * the port is in use.
 */
import * as v from 'valibot';
import { BeltError, failureIn, isBeltError } from '../../src/errors.ts';
import type { OrderedMachine } from '../../src/machines/machine.ts';
import { withRetry } from '../../src/concurrency/retry.ts';
import { FloatingIp, Port } from './responses.ts';
import type { OpenStackRegion } from './api.ts';
import { ensure } from './ensure.ts';
import { hasStatus } from './errors.ts';
import { type RegionNetwork, ownPorts } from './network.ts';
import { ownerDescription } from './tags.ts';

/** Ports per bulk call. Neutron takes half a second for each. */
export const PORT_BATCH_SIZE = 25;

export interface PortOrder {
  readonly clusterId: string;
  readonly regionNetwork: RegionNetwork;
  /** Security group ids. Null selects the project's default group. */
  readonly groups: readonly string[] | null;
}

/** The port or the error for each machine name. */
export type Ports = ReadonlyMap<string, Port | BeltError>;

export interface ReadyPorts {
  readonly ports: Ports;
  /** An earlier run left ports behind, so it may also have requested their servers. */
  readonly isResumed: boolean;
}

/** Lists the unattached ports in the cluster's network. */
async function freePorts(region: OpenStackRegion, { clusterId, regionNetwork }: PortOrder, signal: AbortSignal) {
  const clusterPorts = await ownPorts(region, clusterId, signal);
  return clusterPorts.filter((port) => !port.device_id && port.network_id === regionNetwork.network);
}

async function createPorts(region: OpenStackRegion, body: object, signal: AbortSignal): Promise<readonly Port[]> {
  const response = await region.once('neutron', 'POST', '/ports', { body }, signal);
  return region.check('neutron', '/ports', v.object({ ports: v.array(Port) }), response).ports;
}

/**
 * Provides a free port for each machine. Reuses ports from an earlier run and creates the rest in bulk. A call that
 * exceeds the quota fails entirely, so smaller calls then use the remaining quota.
 */
export async function ensurePorts(
  region: OpenStackRegion,
  order: PortOrder,
  machines: readonly OrderedMachine[],
  signal: AbortSignal,
): Promise<ReadyPorts> {
  const found = new Map<string, Port | BeltError>();
  const names = new Set(machines.map(({ name }) => name));
  const reuseFreePorts = async (): Promise<void> => {
    for (const port of await freePorts(region, order, signal)) if (names.has(port.name)) found.set(port.name, port);
  };
  await reuseFreePorts();
  const isResumed = found.size > 0;
  const { pace, retry: policy } = region.ports;
  let batchSize = PORT_BATCH_SIZE;
  const missing = (): OrderedMachine[] => machines.filter(({ name }) => !found.has(name)).slice(0, batchSize);
  const request = async (): Promise<void> => {
    const requested = missing();
    const body = { ports: requested.map((machine) => portBody(machine, order)) };
    if (body.ports.length === 0) return;
    try {
      for (const port of await createPorts(region, body, signal)) found.set(port.name, port);
      if (!requested.some(({ name }) => found.has(name)))
        throw new BeltError('driver_unavailable', 'Neutron returned none of the requested ports');
    } catch (error) {
      // Reuse the ports created by a call whose response was lost.
      if (isBeltError(error, 'driver_unavailable')) await reuseFreePorts();
      throw error;
    }
  };
  while (missing().length > 0) {
    try {
      await withRetry(request, signal, { pace, policy });
    } catch (thrown) {
      const error = failureIn(thrown);
      const refused = missing();
      if (error.code === 'driver_quota' && refused.length > 1) batchSize = Math.ceil(refused.length / 2);
      else for (const { name } of machines) if (!found.has(name)) found.set(name, error);
    }
  }
  return { ports: found, isResumed };
}

function portBody({ name, privateIpv4 }: OrderedMachine, { clusterId, regionNetwork, groups }: PortOrder): object {
  const subnet = regionNetwork.subnet === null ? {} : { subnet_id: regionNetwork.subnet };
  return {
    name,
    network_id: regionNetwork.network,
    description: ownerDescription(clusterId),
    ...(groups === null ? {} : { security_groups: groups }),
    ...(privateIpv4 === undefined ? {} : { fixed_ips: [{ ...subnet, ip_address: privateIpv4 }] }),
  };
}

/** Creates and associates a floating IP in one call, unless the port has one. */
export function ensureFloatingIp(
  region: OpenStackRegion,
  clusterId: string,
  port: Port,
  floatingFrom: string,
  signal: AbortSignal,
): Promise<FloatingIp> {
  let isFirst = true;
  const find = async (): Promise<FloatingIp | undefined> => {
    // Skip the first lookup, which would cost a call per machine. Neutron rejects a second floating IP anyway.
    if (isFirst) {
      isFirst = false;
      return undefined;
    }
    return floatingIpOf(region, port.id, signal);
  };
  const body = { floating_network_id: floatingFrom, port_id: port.id, description: ownerDescription(clusterId) };
  const spec = {
    find,
    service: 'neutron',
    path: '/floatingips',
    key: 'floatingip',
    body,
    schema: FloatingIp,
  } as const;
  return ensure(region, spec, signal).catch(async (error: unknown) => {
    const existing =
      hasStatus(error, 409) && error.code !== 'driver_quota' && (await floatingIpOf(region, port.id, signal));
    if (existing === false || existing === undefined) throw error;
    return existing;
  });
}

async function floatingIpOf(
  region: OpenStackRegion,
  portId: string,
  signal: AbortSignal,
): Promise<FloatingIp | undefined> {
  return (await region.all('neutron', '/floatingips', FloatingIp, signal, { port_id: portId }))[0];
}

/** Removes a port and its floating IP. Floating IPs outlive their servers and cost money. */
export async function removePort(
  region: OpenStackRegion,
  portId: string,
  floating: readonly FloatingIp[],
  signal: AbortSignal,
): Promise<void> {
  for (const { id, port_id: attachedPort } of floating)
    if (attachedPort === portId) await region.remove('neutron', `/floatingips/${id}`, signal);
  await region.remove('neutron', `/ports/${portId}`, signal);
}
