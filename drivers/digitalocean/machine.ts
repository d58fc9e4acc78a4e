/** A droplet as a machine. */
import type { Machine, MachineStatus } from '../../src/machines/machine.ts';
import { mayGetAddress } from '../../src/provision/driver.ts';
import type { Droplet } from './responses.ts';
import type { DigitalOceanOptions } from './options.ts';
import { readTags } from './tags.ts';

export function machineOf(droplet: Droplet, options: DigitalOceanOptions, nowMs: number): Machine {
  const address = (type: string): string | null =>
    droplet.networks.v4.find((network) => network.type === type)?.ip_address ?? null;
  const status = statusOf(droplet);
  // A new droplet's addresses appear one by one.
  const lacksAddress = address('private') === null || (options.public_addresses && address('public') === null);
  const isEarly = status === 'active' && lacksAddress && mayGetAddress(Date.parse(droplet.created_at), nowMs);
  return {
    name: droplet.name,
    driver: 'digitalocean',
    id: String(droplet.id),
    status: isEarly ? 'new' : status,
    publicIpv4: address('public'),
    privateIpv4: address('private'),
    network: droplet.vpc_uuid == null ? null : `digitalocean:${droplet.vpc_uuid}`,
    publicOnInterface: true,
    sshPort: 22,
    sshUser: options.ssh_user,
    memoryMb: droplet.memory,
    region: droplet.region.slug,
    datacenter: `digitalocean:${droplet.region.slug}`,
    image: droplet.image.slug ?? droplet.image.name,
    size: droplet.size_slug,
    createdAt: droplet.created_at,
    tags: readTags(droplet.tags),
  };
}

export function statusOf(droplet: Droplet): MachineStatus {
  if (droplet.status === 'active') return droplet.networks.v4.length > 0 ? 'active' : 'new';
  return droplet.status === 'new' || droplet.status === 'off' ? droplet.status : 'unknown';
}
