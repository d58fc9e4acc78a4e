/** Converts a server to a machine. Facts that Nova does not report are stored in metadata at creation. */
import { isPrivate } from '../../src/net/cidr.ts';
import type { Machine, MachineStatus } from '../../src/machines/machine.ts';
import { USER_NAME } from '../../src/machines/user-option.ts';
import type { Server } from './responses.ts';

/** A machine's id is `region/server id`. */
export const machineId = (region: string, serverId: string): string => `${region}/${serverId}`;

/** Internal metadata, not exposed as machine tags. */
export const NETWORK = 'belt.network';
export const PORT = 'belt.port';
export const LOGIN = 'belt.login';
/** The image name. Nova reports only the id, and nothing for a server that boots from a volume. */
export const IMAGE = 'belt.image';

export function machineOf(server: Server, region: string, sshUser: string | undefined): Machine {
  const { [NETWORK]: network, [PORT]: _port, [LOGIN]: login, [IMAGE]: image, ...tags } = server.metadata;
  const zone = server['OS-EXT-AZ:availability_zone'] ?? '';
  return {
    name: server.name,
    driver: 'openstack',
    id: machineId(region, server.id),
    status: statusOf(server),
    ...addressesOf(server),
    network: network === undefined ? null : `openstack:${network}`,
    sshPort: 22,
    // The login name comes from the image, which any project may have created.
    sshUser: sshUser ?? USER_NAME.exec(login ?? '')?.[0] ?? 'root',
    memoryMb: server.flavor.ram,
    region,
    datacenter: `openstack:${region}${zone === '' ? '' : `/${zone}`}`,
    image: image ?? (typeof server.image === 'string' ? null : server.image.id),
    size: server.flavor.original_name,
    createdAt: server.created,
    tags,
  };
}

function addressesOf(server: Server): Pick<Machine, 'publicIpv4' | 'privateIpv4' | 'publicOnInterface'> {
  const addresses = Object.values(server.addresses)
    .flat()
    .filter(({ version }) => version === 4);
  const floating = addresses.find((one) => one['OS-EXT-IPS:type'] === 'floating')?.addr;
  const fixed = addresses.filter((one) => one['OS-EXT-IPS:type'] !== 'floating').map(({ addr }) => addr);
  const publicIpv4 = floating ?? fixed.find((address) => !isPrivate(address)) ?? null;
  // A floating IP is translated by the router: the machine sees its fixed address only.
  const publicOnInterface = publicIpv4 === null ? null : floating === undefined;
  return { publicIpv4, privateIpv4: fixed.find(isPrivate) ?? null, publicOnInterface };
}

/** Task states in which a server still counts as active. */
const BACKGROUND_TASK = /^image_/;

export function statusOf(server: Server): MachineStatus {
  const task = server['OS-EXT-STS:task_state'];
  const isIdle = task === null || BACKGROUND_TASK.test(task);
  switch (server.status) {
    case 'BUILD':
      return 'new';
    case 'ACTIVE':
      if (!isIdle) return 'unknown';
      return Object.keys(server.addresses).length === 0 ? 'new' : 'active';
    case 'SHUTOFF':
    case 'PAUSED':
    case 'SUSPENDED':
    case 'SHELVED':
    case 'SHELVED_OFFLOADED':
      return isIdle ? 'off' : 'unknown';
    case 'ERROR':
      return 'error';
    default:
      return 'unknown';
  }
}
