/** Disks as Cinder volumes of the default type, attached through Nova. */
import * as v from 'valibot';

import { withRetry } from '../../src/concurrency/retry.ts';
import { BeltError, failureIn, isBeltError } from '../../src/errors.ts';
import { withinRegion } from '../../src/machines/regional-id.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import type { DiskOffer, DiskRef, MachinePower } from '../../src/planning/disks/cloud.ts';
import {
  DISK_KEY_TAG,
  zoneOf,
  type DiskCalls,
  disksFrom,
  foreignDisk,
  type SeenDisk,
} from '../../src/provision/disk-changes.ts';
import type { DiskMachine, DiskOrder, Disks } from '../../src/provision/disks.ts';
import { failureMatters } from '../../src/provision/outages.ts';
import type { OpenStackRegion } from './api.ts';
import { Cloud, type OpenStackPorts } from './cloud.ts';
import { isRefusedFor } from './errors.ts';
import { machineId } from './machine.ts';
import type { OpenStackOptions } from './options.ts';
import { Id, OneServer, type Server } from './responses.ts';

const CLUSTER_TAG = 'belt.cluster-id';
/** The API reports neither prices nor limits. A server's PCI bus has about 26 free slots. */
const OFFER = { minGb: 1, maxGb: 16_384, perMachine: 20, pricePerGbMonth: null } as const;
/** How long Cinder may work on a request before it lists the volume, ms. */
const LAG_MS = 5_000;
/** The states of a server without memory. A suspended server has it in a file. */
const OFF = ['SHUTOFF', 'SHELVED', 'SHELVED_OFFLOADED', 'SOFT_DELETED'];

const Volume = v.object({
  id: Id,
  status: v.string(),
  size: v.number(),
  created_at: v.string(),
  metadata: v.record(v.string(), v.string()),
  attachments: v.array(v.object({ server_id: v.nullable(Id) })),
});
type Volume = v.InferOutput<typeof Volume>;
const OneVolume = v.object({ volume: Volume });
const Messages = v.object({ messages: v.array(v.object({ user_message: v.string(), created_at: v.string() })) });
const Zones = v.object({ availabilityZoneInfo: v.array(v.object({ zoneName: v.string() })) });

/** A proxy's 404 says nothing about the resource, so only the service's own counts. */
function nullIfMissing(error: unknown): null {
  if (isRefusedFor(error, 'not_found')) return null;
  throw error;
}

function isOwn({ metadata }: Volume, { clusterId }: ClusterTag): boolean {
  return metadata[CLUSTER_TAG] === clusterId && DISK_KEY_TAG in metadata;
}

function diskOf({ id, status, size, metadata, attachments: [attachment] }: Volume, region: string): SeenDisk {
  const hasFailed = status.startsWith('error');
  return {
    id,
    region,
    key: metadata[DISK_KEY_TAG] ?? '',
    sizeGb: size,
    machineId: attachment === undefined ? null : machineId(region, attachment.server_id ?? 'unknown'),
    pricePerMonth: null,
    pending: hasFailed || status === 'available' || status === 'in-use' ? null : status,
    failure: hasFailed ? status : undefined,
  };
}

/** Oldest first. */
async function disksIn(region: OpenStackRegion, cluster: ClusterTag, signal: AbortSignal): Promise<SeenDisk[]> {
  if (!(await region.has('cinder', signal))) return [];

  const metadata = JSON.stringify({ [CLUSTER_TAG]: cluster.clusterId });
  return (await region.all('cinder', '/volumes/detail', Volume, signal, { metadata }))
    .filter((volume) => isOwn(volume, cluster))
    .toSorted((a, b) => a.created_at.localeCompare(b.created_at))
    .map((volume) => diskOf(volume, region.name));
}

const serverPath = (id: string): string => `/servers/${encodeURIComponent(withinRegion(id))}`;

async function readServer(region: OpenStackRegion, id: string, signal: AbortSignal): Promise<Server | undefined> {
  return (await region.read('nova', serverPath(id), OneServer, signal).catch(nullIfMissing))?.server;
}

/** The image of a server that boots from a volume includes all of its volumes, and then blocks their deletion. */
export async function refuseCopyOfDisks(
  region: OpenStackRegion,
  cluster: ClusterTag,
  { id, name }: Machine,
  signal: AbortSignal,
): Promise<void> {
  if (typeof (await readServer(region, id, signal))?.image !== 'string') return;

  const disk = (await disksIn(region, cluster, signal)).find((one) => one.machineId === id);
  if (disk !== undefined)
    throw new BeltError('refused', `A snapshot of ${name} would include disk ${disk.id}`, {
      machine: name,
      hint: "Move the disk's volume to another node first, or take the snapshot of another machine.",
    });
}

class CinderVolumes implements DiskCalls {
  readonly #cloud: Cloud;

  constructor(cloud: Cloud) {
    this.#cloud = cloud;
  }

  async offer({ region }: Machine, signal: AbortSignal): Promise<DiskOffer> {
    if (await this.#cloud.region(region).has('cinder', signal)) return OFFER;
    throw new BeltError('refused', `The cloud has no block storage (Cinder) in region ${region}`);
  }

  async list(cluster: ClusterTag, signal: AbortSignal): Promise<SeenDisk[]> {
    const names = await this.#cloud.regionNames(signal);
    const { found, down } = await this.#cloud.listIn(names, (one) => disksIn(one, cluster, signal));
    for (const [region, error] of down) if (failureMatters(this.#cloud.options, region, error)) throw error;
    return [...found];
  }

  async read(cluster: ClusterTag, { id, region }: DiskRef, signal: AbortSignal): Promise<SeenDisk | null> {
    const path = `/volumes/${encodeURIComponent(id)}`;
    const reply = await this.#cloud.region(region).read('cinder', path, OneVolume, signal).catch(nullIfMissing);
    if (reply === null) return null;
    if (!isOwn(reply.volume, cluster)) throw foreignDisk(id, cluster);
    return diskOf(reply.volume, region);
  }

  async create(cluster: ClusterTag, order: DiskOrder, near: Machine, signal: AbortSignal): Promise<DiskRef> {
    const region = this.#cloud.region(near.region);
    // Cinder has its own zones. Where they differ from Nova's, servers attach volumes of the default zone.
    const { availabilityZoneInfo: zones } = await region.read('cinder', '/os-availability-zone', Zones, signal);
    const volume = {
      name: `${cluster.cluster} ${order.volume}`.slice(0, 255),
      size: order.sizeGb,
      availability_zone: zones.find(({ zoneName }) => zoneName === zoneOf(near))?.zoneName,
      metadata: { [CLUSTER_TAG]: cluster.clusterId, [DISK_KEY_TAG]: order.key },
    };

    // Cinder has neither unique names nor request tokens, so each attempt first looks for an earlier one's result.
    const { pace, retry: policy } = region.ports;
    const request = async (attempt: number): Promise<DiskRef> => {
      if (attempt > 1) await pace.sleep(LAG_MS, signal);
      const existing = (await disksIn(region, cluster, signal)).find(({ key }) => key === order.key);
      if (existing !== undefined) return existing;

      const reply = await region.once('cinder', 'POST', '/volumes', { body: { volume } }, signal);
      return diskOf(region.check('cinder', '/volumes', OneVolume, reply).volume, region.name);
    };
    return withRetry(request, signal, { pace, policy });
  }

  attach({ id, region }: SeenDisk, machine: Machine, signal: AbortSignal): Promise<unknown> {
    const path = `${serverPath(machine.id)}/os-volume_attachments`;
    return this.#cloud
      .region(region)
      .once('nova', 'POST', path, { body: { volumeAttachment: { volumeId: id } } }, signal);
  }

  /** Nova's device name is only a guess. The serial number is the ID, which some hypervisors cut to 20 characters. */
  paths({ id }: SeenDisk): string[] {
    const names = [id.slice(0, 20), id].flatMap((serial) => [`virtio-${serial}`, `scsi-0QEMU_QEMU_HARDDISK_${serial}`]);
    return [...names, `wwn-0x${id.replaceAll('-', '')}`].map((name) => `/dev/disk/by-id/${name}`);
  }

  /** Nova releases the volumes of a deleted server by itself. */
  detach({ id, region }: SeenDisk, machine: string, signal: AbortSignal): Promise<unknown> {
    const path = `${serverPath(machine)}/os-volume_attachments/${id}`;
    return this.#cloud.region(region).once('nova', 'DELETE', path, {}, signal).catch(nullIfMissing);
  }

  /** Earlier microversions only extend a detached volume. */
  grow({ id, region }: SeenDisk, sizeGb: number, signal: AbortSignal): Promise<unknown> {
    const request = { body: { 'os-extend': { new_size: sizeGb } }, version: 'volume 3.42' };
    return this.#cloud.region(region).once('cinder', 'POST', `/volumes/${id}/action`, request, signal);
  }

  /** Cinder reports a failure of its scheduler or back end only as a message. Clouds may deny access to those. */
  async explain({ id, region }: SeenDisk, signal: AbortSignal): Promise<string | undefined> {
    const request = { query: { resource_uuid: id }, version: 'volume 3.5' };
    const reply = await this.#cloud.region(region).once('cinder', 'GET', '/messages', request, signal).catch(failureIn);
    if (isBeltError(reply) || !v.is(Messages, reply)) return undefined;

    const newest = reply.messages.toSorted((a, b) => a.created_at.localeCompare(b.created_at)).at(-1);
    return newest && `Cinder reported: ${JSON.stringify(newest.user_message.slice(0, 300))}`;
  }

  remove({ id, region }: SeenDisk, signal: AbortSignal): Promise<unknown> {
    return this.#cloud.region(region).once('cinder', 'DELETE', `/volumes/${id}`, {}, signal);
  }

  async powerOf({ id, region }: DiskMachine, signal: AbortSignal): Promise<MachinePower> {
    const server = await readServer(this.#cloud.region(region).failFast(), id, signal);
    if (server === undefined || server.status === 'DELETED') return 'deleted';
    return OFF.includes(server.status) ? 'off' : 'running';
  }
}

export function createDisks(options: OpenStackOptions, ports: OpenStackPorts = {}): Disks {
  return disksFrom(new CinderVolumes(new Cloud(options, ports)), ports.pace);
}
