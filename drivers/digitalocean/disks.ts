/**
 * Disks as DigitalOcean volumes. The name holds the key and the description holds the cluster, because neither can
 * change, whereas deleting a tag removes it from every resource. A volume has no status, so its last action is read too.
 */
import * as v from 'valibot';

import { lookFor } from '../../src/concurrency/poll.ts';
import { failureIn } from '../../src/errors.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import type { DiskOffer, DiskRef, MachinePower } from '../../src/planning/disks/cloud.ts';
import { type DiskCalls, disksFrom, foreignDisk, type SeenDisk } from '../../src/provision/disk-changes.ts';
import type { DiskMachine, DiskOrder, Disks } from '../../src/provision/disks.ts';
import { type ApiPorts, DigitalOceanApi } from './api.ts';
import { isNotFound } from './errors.ts';
import type { DigitalOceanOptions } from './options.ts';
import { check, Droplet, Volume } from './responses.ts';
import { clusterTag } from './tags.ts';

/** The API has no prices for volumes. */
const OFFER = { minGb: 1, maxGb: 16_384, perMachine: 15, pricePerGbMonth: 0.1 } as const;
const NAME = /^belt-([0-9a-f-]{36})$/;
/** How long a new volume may be missing from the list, ms. */
const LAG_MS = 30_000;
const OneVolume = v.object({ volume: Volume });

function isOwn({ name, description }: Volume, { clusterId }: ClusterTag): boolean {
  return NAME.test(name) && description.startsWith(`${clusterTag(clusterId)} `);
}

function diskOf({ id, name, region, size_gigabytes: sizeGb, droplet_ids: [droplet] }: Volume): SeenDisk {
  return {
    id,
    region: region.slug,
    key: NAME.exec(name)?.[1] ?? '',
    sizeGb,
    machineId: droplet?.toString() ?? null,
    pricePerMonth: sizeGb * OFFER.pricePerGbMonth,
    pending: null,
  };
}

class Volumes implements DiskCalls {
  readonly #api: () => Promise<DigitalOceanApi>;

  constructor(options: DigitalOceanOptions, ports: ApiPorts) {
    let opened: Promise<DigitalOceanApi> | undefined;
    this.#api = () => {
      opened ??= DigitalOceanApi.open(options, ports);
      return opened;
    };
  }

  offer(): Promise<DiskOffer> {
    return Promise.resolve(OFFER);
  }

  async list(cluster: ClusterTag, signal: AbortSignal): Promise<SeenDisk[]> {
    const volumes = await (await this.#api()).look().volumes(signal);
    return volumes.filter((volume) => isOwn(volume, cluster)).map(diskOf);
  }

  /** Reads the actions first, so that a finished action is never paired with the volume's earlier state. */
  async read(cluster: ClusterTag, { id }: DiskRef, signal: AbortSignal): Promise<SeenDisk | null> {
    const api = await this.#api();
    const actions = await api.volumeActions(id, signal).catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
      return [];
    });
    const reply = await api.find(`volumes/${encodeURIComponent(id)}`, signal);
    if (reply === null) return null;

    const { volume } = check(OneVolume, reply, 'volumes');
    if (!isOwn(volume, cluster)) throw foreignDisk(id, cluster);

    const [last] = actions.toSorted((a, b) => b.id - a.id);
    return {
      ...diskOf(volume),
      pending: last?.status === 'in-progress' ? last.type : null,
      lastError: last?.status === 'errored' ? `DigitalOcean reports that the ${last.type} action failed` : undefined,
    };
  }

  async create(cluster: ClusterTag, order: DiskOrder, { region }: Machine, signal: AbortSignal): Promise<DiskRef> {
    const api = await this.#api();
    const find = async (): Promise<SeenDisk | null> =>
      (await this.list(cluster, signal)).find(({ key }) => key === order.key) ?? null;
    const existing = await find();
    if (existing !== null) return existing;

    // With `filesystem_type`, DigitalOcean would format the volume and mount it on the first droplet.
    const description = `${clusterTag(cluster.clusterId)} ${cluster.cluster} ${order.volume}`;
    const body = { name: `belt-${order.key}`, description, region, size_gigabytes: order.sizeGb };
    try {
      return diskOf(check(OneVolume, await api.send('POST', 'volumes', body, signal), 'volumes').volume);
    } catch (error) {
      // Names are unique in a region, so the repeat of a request whose reply was lost is rejected.
      const forMs = failureIn(error).reason === 'conflict' ? LAG_MS : 0;
      const created = await lookFor(find, { forMs, pace: api.pace }, signal);
      if (created === null) throw error;
      return created;
    }
  }

  attach(disk: SeenDisk, machine: Machine, signal: AbortSignal): Promise<unknown> {
    return this.#start(disk, { type: 'attach', droplet_id: Number(machine.id) }, signal);
  }

  paths({ key }: SeenDisk): string[] {
    return [`/dev/disk/by-id/scsi-0DO_Volume_belt-${key}`];
  }

  detach(disk: SeenDisk, machineId: string, signal: AbortSignal): Promise<unknown> {
    return this.#start(disk, { type: 'detach', droplet_id: Number(machineId) }, signal);
  }

  grow(disk: SeenDisk, sizeGb: number, signal: AbortSignal): Promise<unknown> {
    return this.#start(disk, { type: 'resize', size_gigabytes: sizeGb }, signal);
  }

  async remove({ id }: SeenDisk, signal: AbortSignal): Promise<unknown> {
    return (await this.#api()).send('DELETE', `volumes/${id}`, undefined, signal);
  }

  async powerOf({ id }: DiskMachine, signal: AbortSignal): Promise<MachinePower> {
    const reply = await (await this.#api()).look().find(`droplets/${encodeURIComponent(id)}`, signal);
    if (reply === null) return 'deleted';
    return check(v.object({ droplet: Droplet }), reply, 'droplets').droplet.status === 'off' ? 'off' : 'running';
  }

  async #start({ id, region }: SeenDisk, action: object, signal: AbortSignal): Promise<unknown> {
    return (await this.#api()).look().send('POST', `volumes/${id}/actions`, { ...action, region }, signal);
  }
}

export function createDisks(options: DigitalOceanOptions, ports: ApiPorts = {}): Disks {
  return disksFrom(new Volumes(options, ports), ports.pace);
}
