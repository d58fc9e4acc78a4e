/** A droplet as a machine. */
import type { Machine, MachineStatus } from '../../src/machines/machine.ts';
import type { Droplet } from './answers.ts';
import { readTags } from './tags.ts';

export function machineOf(droplet: Droplet, sshUser: string): Machine {
  const address = (type: string): string | null =>
    droplet.networks.v4.find((network) => network.type === type)?.ip_address ?? null;
  return {
    name: droplet.name,
    driver: 'digitalocean',
    id: String(droplet.id),
    status: statusOf(droplet),
    publicIpv4: address('public'),
    privateIpv4: address('private'),
    network: droplet.vpc_uuid == null ? null : `digitalocean:${droplet.vpc_uuid}`,
    publicOnInterface: true,
    sshPort: 22,
    sshUser,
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
