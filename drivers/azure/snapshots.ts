/**
 * Snapshots of machines' disks: PUT by name, so that asking again makes nothing twice. They lie in a resource group of
 * their own, since the cluster's goes whole with its last machine and they stay; with them lie the images that machines
 * are made from.
 */
import { hash } from 'node:crypto';
import type { Snapshot as DiskSnapshot } from '@azure/arm-compute';
import { BeltError, type Outcome } from '../../src/errors.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import { realPace } from '../../src/concurrency/clock.ts';
import { runAll } from '../../src/concurrency/run-all.ts';
import { type Snapshot, snapshotName, type Snapshots, takeSnapshots } from '../../src/provision/snapshots.ts';
import type { Answers } from '../../src/concurrency/fan-out.ts';
import { AzureApi, type AzurePorts, CONCURRENCY } from './api.ts';
import { resourceOf } from './image.ts';
import { placeOf } from './machine.ts';
import { ensureGroup, groupOf, ownTags, snapshotGroupOf } from './network.ts';
import type { AzureOptions } from './options.ts';
import { readsEverything } from './permissions.ts';
import { type GroupList, listInGroup, listMachines, requireUsed } from './lists.ts';
import { disksIn, NOTHING, removeGroup, resourcesIn, unlessNoGroup } from './sweep.ts';

/** The tag that says which snapshot of belt's it is. */
const WHICH = 'belt.snapshot';

export function createSnapshots(options: AzureOptions, ports: AzurePorts = {}): Snapshots {
  let opened: Promise<AzureApi> | undefined;
  const open = (): Promise<AzureApi> => (opened ??= AzureApi.open(options, ports));
  const pace = ports.pace ?? realPace;
  return {
    async *take(cluster, machines, label, signal): AsyncIterable<Outcome<Snapshot>> {
      const api = await open();
      let disks: Promise<Map<string, string>> | undefined;
      const ask = async (machine: Machine): Promise<'asked'> => {
        disks ??= prepare(api, cluster, options, signal);
        await begin(api, cluster, machine, label, diskOf(machine, await disks), signal);
        return 'asked';
      };
      const list = async () => ({ found: await listAll(api, cluster, signal) });
      yield* takeSnapshots(machines, label, { cloud: 'Azure', limit: CONCURRENCY, pace, list, ask }, signal);
    },
    list: async (cluster, signal) => listAll((await open()).look(), cluster, signal),
    async remove(cluster, snapshots, signal): Promise<Outcome[]> {
      const api = await open();
      const outcomes = await runAll(snapshots, ({ id }) => remove(api, id, signal), {
        limit: CONCURRENCY,
        signal,
        nameOf: ({ name }) => name,
      });
      const group = snapshotGroupOf(cluster.clusterId);
      if (await isBare(api, group, signal)) await removeGroup(api, group, pace, signal);
      return outcomes;
    },
  };
}

/** The group made where it is missing; and the disk of each machine by Azure's name of the machine. */
async function prepare(
  api: AzureApi,
  cluster: ClusterTag,
  options: AzureOptions,
  signal: AbortSignal,
): Promise<Map<string, string>> {
  const list = () => listMachines(api, groupOf(cluster.clusterId), (vm) => vm, signal);
  const { found: machines } = await unlessNoGroup(list, NOTHING);
  await ensureGroup(api, snapshotGroupOf(cluster.clusterId), cluster, options, signal);
  return new Map(
    machines.flatMap(({ name, storageProfile }) =>
      name === undefined || storageProfile?.osDisk?.managedDisk?.id === undefined
        ? []
        : [[name, storageProfile.osDisk.managedDisk.id]],
    ),
  );
}

/**
 * The machine goes on running: what is on the disk is what a power cut would leave. Incremental ones cost what has
 * changed since the one before.
 */
async function begin(
  api: AzureApi,
  cluster: ClusterTag,
  machine: Machine,
  label: string,
  disk: string,
  signal: AbortSignal,
): Promise<void> {
  const name = snapshotName(machine.name, label);
  const body: DiskSnapshot = {
    location: machine.region,
    tags: { ...ownTags(cluster), [WHICH]: name },
    incremental: true,
    creationData: { createOption: 'Copy', sourceResourceId: disk },
  };
  const group = snapshotGroupOf(cluster.clusterId);
  await api.call(
    'changeVm',
    () =>
      api.compute.snapshots
        .createOrUpdate(group, nameOf(machine.name, label), body, { abortSignal: signal })
        .submitted(),
    signal,
  );
}

/** Azure's name has 80 letters, digits, `_` and `-`, whose case it does not see; a label may have others. */
function nameOf(machine: string, label: string): string {
  return `${machine}-${hash('sha256', label).slice(0, 16)}`;
}

/**
 * Whether the group is there and holds nothing: the portal puts a disk that a user makes of a snapshot beside it, and
 * what runs on that disk would go with the group.
 */
export async function isBare(api: AzureApi, group: string, signal: AbortSignal): Promise<boolean> {
  const snapshots = await snapshotsIn(api, group, signal);
  if (snapshots === null || snapshots.found.length + snapshots.down.size > 0) return false;
  if ((await disksIn(api, group, signal)).length > 0) return false;
  if (!(await readsEverything(api, group, signal))) return false;
  // Images are made of the snapshots; the list may have these for a while after they are gone.
  return (await resourcesIn(api, group, signal)).every(({ type = '' }) =>
    /^microsoft\.compute\/(images|snapshots)$/i.test(type),
  );
}

/** All snapshots of the group; null where there is no group. */
function snapshotsIn(api: AzureApi, group: string, signal: AbortSignal): Promise<Answers<DiskSnapshot> | null> {
  const { snapshots } = api.compute;
  const kind: GroupList<DiskSnapshot, DiskSnapshot> = {
    type: 'Microsoft.Compute/snapshots',
    lane: 'listVm',
    list: (request) => snapshots.listByResourceGroup(group, request),
    read: (name, request) => snapshots.get(group, name, request),
    keep: (snapshot) => snapshot,
  };
  return unlessNoGroup<Answers<DiskSnapshot> | null>(() => listInGroup(api, group, kind, signal), null);
}

async function listAll(api: AzureApi, cluster: ClusterTag, signal: AbortSignal): Promise<Snapshot[]> {
  const found = requireUsed(api, (await snapshotsIn(api, snapshotGroupOf(cluster.clusterId), signal)) ?? NOTHING);
  return found.flatMap(({ id, tags, location, provisioningState, diskSizeGB, timeCreated }): Snapshot[] => {
    const name = tags?.[WHICH];
    if (name === undefined || id === undefined) return [];
    const status =
      provisioningState === 'Succeeded'
        ? 'ready'
        : provisioningState === 'Failed' || provisioningState === 'Canceled'
          ? 'error'
          : 'new';
    return [
      {
        name,
        driver: 'azure',
        id,
        machine: name.split('@')[0] ?? '',
        regions: [location],
        status,
        sizeGb: diskSizeGB ?? null,
        createdAt: timeCreated?.toISOString() ?? null,
      },
    ];
  });
}

/** The image first: a run after one that died here still finds the snapshot. */
async function remove(api: AzureApi, id: string, signal: AbortSignal): Promise<void> {
  const { group, name } = resourceOf(id);
  const wait = { abortSignal: signal, ...api.wait };
  await unlessNoGroup<void>(
    () => api.call('deleteVm', async () => api.compute.images.delete(group, name, wait), signal),
    undefined,
  );
  await unlessNoGroup<void>(
    () => api.call('deleteVm', async () => api.compute.snapshots.delete(group, name, wait), signal),
    undefined,
  );
}

function diskOf({ id, name }: Machine, disks: ReadonlyMap<string, string>): string {
  const disk = disks.get(placeOf(id).name);
  if (disk !== undefined) return disk;
  throw new BeltError('driver', `Machine ${id} does not exist or has no disk`, { machine: name });
}
