/** Disks as managed Standard SSDs, which every size can attach. They keep the cluster's resource group from deletion. */
import type { AttachDetachDataDisksRequest, Disk, VirtualMachine } from '@azure/arm-compute';

import { BeltError } from '../../src/errors.ts';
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
import { AzureApi, type AzurePorts } from './api.ts';
import { instanceStateOf } from './instance-state.ts';
import { placeOf } from './machine.ts';
import { groupOf, ownTags, unlessNotFound } from './network.ts';
import type { AzureOptions } from './options.ts';
import { DISK_PREFIX } from './ownership.ts';
import { requireUsed } from './lists.ts';
import { listDisks, unlessNoGroup } from './sweep.ts';

/** An attached disk cannot grow beyond 4 TiB. */
const MAX_GB = 4095;
/** What the smallest sizes can attach. */
const MIN_PER_MACHINE = 2;

interface ManagedDisk extends SeenDisk {
  readonly resourceId: string;
}

const pendingIn = (state: string | undefined): string | null =>
  state === 'Creating' || state === 'Updating' || state === 'Deleting' ? state : null;

/** Converts a resource ID to `group/name`. Azure sometimes reports the group in capitals. */
function shortId(resourceId: string): string {
  const parts = resourceId.toLowerCase().split('/');
  return `${parts[4]}/${parts.at(-1)}`;
}

function isOwn({ tags = {} }: Disk, { clusterId }: ClusterTag): boolean {
  return tags['belt.cluster-id'] === clusterId && DISK_KEY_TAG in tags;
}

function diskOf({ id = '', location, tags, diskSizeGB = 0, managedBy, provisioningState }: Disk): ManagedDisk {
  return {
    id: shortId(id),
    resourceId: id,
    region: location,
    key: tags?.[DISK_KEY_TAG] ?? '',
    sizeGb: diskSizeGB,
    machineId: managedBy ? shortId(managedBy) : null,
    pricePerMonth: null,
    pending: pendingIn(provisioningState),
    // A failed resize leaves this state on a disk that still works.
    lastError: provisioningState === 'Failed' ? "Azure reports that the disk's last operation failed" : undefined,
  };
}

function readOne<T>(api: AzureApi, read: () => Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  return unlessNoGroup(() => unlessNotFound(api.call('listVm', read, signal)), undefined);
}

function readMachine(api: AzureApi, id: string, signal: AbortSignal): Promise<VirtualMachine | undefined> {
  const { group, name } = placeOf(id);
  const options = { expand: 'instanceView', abortSignal: signal } as const;
  return readOne(api, () => api.compute.virtualMachines.get(group, name, options), signal);
}

class ManagedDisks implements DiskCalls<ManagedDisk> {
  readonly #api: () => Promise<AzureApi>;
  /** The disks per machine, by size. Listing a region's sizes takes many seconds. */
  readonly #limits = new Map<string | undefined, number>();

  constructor(options: AzureOptions, ports: AzurePorts) {
    let opened: Promise<AzureApi> | undefined;
    this.#api = () => {
      opened ??= AzureApi.open(options, ports);
      return opened;
    };
  }

  async offer({ region, size }: Machine, signal: AbortSignal): Promise<DiskOffer> {
    if (!this.#limits.has(size)) {
      const api = await this.#api();
      const list = () => api.compute.resourceSkus.list({ filter: `location eq '${region}'`, abortSignal: signal });
      for (const { name, capabilities } of await api.all('listVm', list, signal))
        this.#limits.set(name, Number(capabilities?.find((one) => one.name === 'MaxDataDiskCount')?.value));
    }
    return { minGb: 1, maxGb: MAX_GB, perMachine: this.#limits.get(size) || MIN_PER_MACHINE, pricePerGbMonth: null };
  }

  async list(cluster: ClusterTag, signal: AbortSignal): Promise<ManagedDisk[]> {
    const api = (await this.#api()).look();
    const keep = (disk: Disk): ManagedDisk[] => (isOwn(disk, cluster) ? [diskOf(disk)] : []);
    return requireUsed(api, await listDisks(api, groupOf(cluster.clusterId), keep, signal)).flat();
  }

  async read(cluster: ClusterTag, { id }: DiskRef, signal: AbortSignal): Promise<ManagedDisk | null> {
    const api = await this.#api();
    const { group, name } = placeOf(id);
    const found = await readOne(api, () => api.compute.disks.get(group, name, { abortSignal: signal }), signal);
    if (found === undefined) return null;
    if (!isOwn(found, cluster)) throw foreignDisk(id, cluster);

    const disk = diskOf(found);
    if (disk.machineId === null || disk.pending !== null) return disk;

    // Attaching and detaching are operations of the machine, and the disk names its machine throughout.
    const vm = await readMachine(api, disk.machineId, signal);
    if (vm === undefined) return { ...disk, pending: 'Detaching' };
    return { ...disk, pending: pendingIn(vm.provisioningState), lastError: instanceStateOf(vm).failure?.message };
  }

  async create(cluster: ClusterTag, order: DiskOrder, near: Machine, signal: AbortSignal): Promise<DiskRef> {
    const group = groupOf(cluster.clusterId);
    const name = DISK_PREFIX + order.key;
    const ref = { id: `${group}/${name}`, region: near.region };
    if ((await this.read(cluster, ref, signal)) !== null) return ref;

    const zone = zoneOf(near);
    const body: Disk = {
      location: near.region,
      ...(zone === undefined ? {} : { zones: [zone] }),
      tags: { ...ownTags(cluster), [DISK_KEY_TAG]: order.key, 'belt.name': order.volume },
      sku: { name: 'StandardSSD_LRS' },
      diskSizeGB: order.sizeGb,
      creationData: { createOption: 'Empty' },
    };
    const api = await this.#api();
    const put = () => api.compute.disks.createOrUpdate(group, name, body, { abortSignal: signal }).submitted();
    await api.call('changeVm', put, signal);
    return ref;
  }

  /** Azure chooses the LUN. A host cache could lose acknowledged writes with its host. */
  attach({ resourceId: diskId }: ManagedDisk, { id }: Machine, signal: AbortSignal): Promise<void> {
    return this.#changeMachine(
      id,
      { dataDisksToAttach: [{ diskId, caching: 'None', deleteOption: 'Detach' }] },
      signal,
    );
  }

  async paths({ id, resourceId }: ManagedDisk, machine: Machine, signal: AbortSignal): Promise<string[]> {
    const vm = await readMachine(await this.#api(), machine.id, signal);
    const lun = vm?.storageProfile?.dataDisks?.find(
      ({ managedDisk }) => managedDisk?.id?.toLowerCase() === resourceId.toLowerCase(),
    )?.lun;
    if (!Number.isInteger(lun))
      throw new BeltError('driver_unavailable', `Azure does not list disk ${id} on machine ${machine.name}`);
    return [`/dev/disk/azure/data/by-lun/${lun}`, `/dev/disk/azure/scsi1/lun${lun}`];
  }

  detach({ resourceId: diskId }: ManagedDisk, machineId: string, signal: AbortSignal): Promise<void> {
    return this.#changeMachine(machineId, { dataDisksToDetach: [{ diskId }] }, signal);
  }

  async grow({ id }: ManagedDisk, diskSizeGB: number, signal: AbortSignal): Promise<void> {
    const api = (await this.#api()).look();
    const { group, name } = placeOf(id);
    const update = () => api.compute.disks.update(group, name, { diskSizeGB }, { abortSignal: signal }).submitted();
    await api.call('changeVm', update, signal);
  }

  async remove({ id }: ManagedDisk, signal: AbortSignal): Promise<void> {
    const api = (await this.#api()).look();
    const { group, name } = placeOf(id);
    await api.call(
      'deleteVm',
      () => api.compute.disks.delete(group, name, { abortSignal: signal }).submitted(),
      signal,
    );
  }

  async powerOf({ id, createdAt }: DiskMachine, signal: AbortSignal): Promise<MachinePower> {
    const vm = await readMachine((await this.#api()).look(), id, signal);
    // An ID contains only the name, which a later machine can have.
    if (vm === undefined || Number(vm.timeCreated) > Date.parse(createdAt ?? '')) return 'deleted';

    const { power } = instanceStateOf(vm);
    if (power === null) throw new BeltError('driver_unavailable', `Azure reports no power state for machine ${id}`);
    const isHibernated = vm.instanceView?.statuses?.some(({ code }) => code === 'HibernationState/Hibernated');
    return (power === 'stopped' || power === 'deallocated') && !isHibernated ? 'off' : 'running';
  }

  isBusy({ reason }: BeltError): boolean {
    return reason === 'AttachDiskWhileBeingDetached';
  }

  async #changeMachine(id: string, change: AttachDetachDataDisksRequest, signal: AbortSignal): Promise<void> {
    const api = (await this.#api()).look();
    const { group, name } = placeOf(id);
    const { virtualMachines: vms } = api.compute;
    const request = () => vms.attachDetachDataDisks(group, name, change, { abortSignal: signal }).submitted();
    await api.call('changeVm', request, signal);
  }
}

export function createDisks(options: AzureOptions, ports: AzurePorts = {}): Disks {
  return disksFrom(new ManagedDisks(options, ports), ports.pace);
}
