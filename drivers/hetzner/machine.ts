/** Converts between servers and machines. */
import { hash } from 'node:crypto';

import type { ClusterTag, Machine, MachineStatus } from '../../src/machines/machine.ts';
import { mayGetAddress } from '../../src/provision/driver.ts';
import { LABELS } from './resources.ts';
import type { Server } from './schemas.ts';

const NAME_MAX = 63;

const STATUSES = new Map<string, MachineStatus>([
  ['initializing', 'new'],
  ['starting', 'new'],
  ['running', 'active'],
  ['stopping', 'active'],
  ['migrating', 'active'],
  ['off', 'off'],
]);

export const statusOf = ({ status }: Server): MachineStatus => STATUSES.get(status) ?? 'unknown';

/** Firewalls only apply to the public interface. */
export const isPublic = ({ public_net: { ipv4, ipv6 } }: Server): boolean => ipv4 != null || ipv6 != null;

/** A server's name, such as `mg0-shop-c0ffee00`. It is unique in the project, which makes a create idempotent. */
export function serverName({ cluster, clusterId }: ClusterTag, machine: string): string {
  const name = `${machine}-${cluster}-${clusterId.slice(0, 8)}`;
  if (name.length <= NAME_MAX) return name;
  return `${name.slice(0, NAME_MAX - 13)}-${hash('sha256', name).slice(0, 12)}`;
}

/** The cluster's network that the server was created for, and the server's address once it is attached. */
export function networkOf({ labels, private_net: attached }: Server): { name: string; id: number; ip: string | null } {
  const [name = '', id] = (labels[LABELS.network] ?? '').split('.');
  return { name, id: Number(id), ip: attached.find(({ network }) => network === Number(id))?.ip ?? null };
}

export function machineOf(server: Server, sshUser: string, nowMs: number): Machine {
  const { [LABELS.name]: name = server.name, [LABELS.network]: _network, ...tags } = server.labels;
  const network = networkOf(server);
  // The network is attached by an action of its own, which can finish after the server has started.
  const isAttaching = network.ip === null && mayGetAddress(Date.parse(server.created), nowMs);
  return {
    name,
    driver: 'hetzner',
    id: String(server.id),
    status: isAttaching ? 'new' : statusOf(server),
    publicIpv4: server.public_net.ipv4?.ip ?? null,
    privateIpv4: network.ip,
    network: network.ip === null && !isAttaching ? null : `hetzner:${network.name}`,
    publicOnInterface: true,
    sshPort: 22,
    sshUser,
    memoryMb: Math.round(server.server_type.memory * 1024),
    region: server.location.name,
    datacenter: `hetzner:${server.location.name}`,
    image: server.image === null ? null : (server.image.name ?? String(server.image.id)),
    size: server.server_type.name,
    createdAt: Number.isNaN(Date.parse(server.created)) ? null : new Date(server.created).toISOString(),
    tags,
  };
}
