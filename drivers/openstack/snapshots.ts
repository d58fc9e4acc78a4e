/**
 * Server snapshots are Glance images, found by name. Nova allows duplicate names, so after a lost response belt checks
 * the list before retrying.
 */
import * as v from 'valibot';
import type { Outcome } from '../../src/errors.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import { withRetry } from '../../src/concurrency/retry.ts';
import { runAll } from '../../src/concurrency/run-all.ts';
import {
  nameOnCloud,
  readNameOnCloud,
  type Snapshot,
  snapshotName,
  type Snapshots,
  takeSnapshots,
} from '../../src/provision/snapshots.ts';
import { withinRegion } from '../../src/machines/regional-id.ts';
import { failureMatters } from '../../src/provision/outages.ts';
import { Image } from './responses.ts';
import type { OpenStackRegion } from './api.ts';
import { Cloud, type OpenStackPorts } from './cloud.ts';
import type { OpenStackOptions } from './options.ts';
import { backingSnapshotsOf, removeVolumeSnapshots } from './volumes.ts';
import { refuseCopyOfDisks } from './disks.ts';

const CONCURRENCY = 8;
/** The image property used to list a cluster's snapshots. */
const CLUSTER_PROPERTY = 'belt_cluster_id';

export function createSnapshots(options: OpenStackOptions, ports: OpenStackPorts = {}): Snapshots {
  const cloud = new Cloud(options, ports);
  return {
    take(cluster, machines, label, signal): AsyncIterable<Outcome<Snapshot>> {
      const list = (batch: readonly Machine[]) =>
        cloud.queryRegions(new Set(batch.map(({ region }) => region)), (region) => listIn(region, cluster, signal));
      const request = (machine: Machine): Promise<'asked'> =>
        requestSnapshot(cloud.region(machine.region), cluster, machine, label, signal);
      const snapshotApi = { cloud: 'OpenStack', limit: CONCURRENCY, pace: cloud.pace, list, ask: request };
      return takeSnapshots(machines, label, snapshotApi, signal);
    },
    async list(cluster, signal): Promise<Snapshot[]> {
      const { found, down } = await cloud.listIn(await cloud.regionNames(signal), (region) =>
        listIn(region.failFast(), cluster, signal),
      );
      const unreachable = [...down].find(([region, error]) => failureMatters(options, region, error));
      if (unreachable !== undefined && found.length === 0) throw unreachable[1];
      // Regions may share one Glance: each lists the same images.
      const byId = Map.groupBy(found, ({ id }) => id).values();
      return [...byId].map((same) => ({ ...(same[0] as Snapshot), regions: same.flatMap(({ regions }) => regions) }));
    },
    remove: (cluster, snapshots, signal) => removeAll(cloud, cluster, snapshots, signal),
  };
}

/** Requests the snapshot until Nova accepts or rejects it. Checks whether it exists before each retry. */
async function requestSnapshot(
  region: OpenStackRegion,
  cluster: ClusterTag,
  machine: Machine,
  label: string,
  signal: AbortSignal,
): Promise<'asked'> {
  await refuseCopyOfDisks(region, cluster, machine, signal);

  const name = nameOnCloud(cluster, machine.name, label);
  // The login user may be derived from the image name, which the snapshot does not keep.
  const createImage = { name, metadata: { [CLUSTER_PROPERTY]: cluster.clusterId, os_admin_user: machine.sshUser } };
  const path = `/servers/${withinRegion(machine.id)}/action`;
  const { pace, retry: policy } = region.ports;
  const request = async (attempt: number): Promise<'asked'> => {
    const exists = async (): Promise<boolean> =>
      (await listIn(region, cluster, signal)).some((one) => one.name === snapshotName(machine.name, label));
    if (attempt === 1 || !(await exists())) await region.once('nova', 'POST', path, { body: { createImage } }, signal);
    return 'asked';
  };
  return withRetry(request, signal, { pace, policy });
}

/** Snapshot properties, in addition to the common image fields. */
const SnapshotImage = v.object({
  ...Image.entries,
  [CLUSTER_PROPERTY]: v.optional(v.nullable(v.string())),
  /** Glance refuses to delete a protected image. */
  protected: v.optional(v.boolean(), false),
});

function imagesIn(region: OpenStackRegion, cluster: ClusterTag, signal: AbortSignal) {
  return region.all('glance', '/images', SnapshotImage, signal, { [CLUSTER_PROPERTY]: cluster.clusterId });
}

async function listIn(region: OpenStackRegion, cluster: ClusterTag, signal: AbortSignal): Promise<Snapshot[]> {
  return (await imagesIn(region, cluster, signal)).flatMap((image): Snapshot[] => {
    const read = readNameOnCloud(cluster, image.name ?? '');
    if (read === null) return [];
    const status =
      image.status === 'active' ? 'ready' : /^(queued|saving|importing)$/.test(image.status) ? 'new' : 'error';
    return [
      {
        name: snapshotName(read.machine, read.label),
        driver: 'openstack',
        id: image.id,
        machine: read.machine,
        regions: [region.name],
        status,
        sizeGb: sizeOf(image),
        createdAt: image.created_at,
      },
    ];
  });
}

/** Returns the size in GB, or null until it is known. */
function sizeOf(image: Image): number | null {
  const volumeSnapshots = backingSnapshotsOf(image);
  if (volumeSnapshots.length > 0) return volumeSnapshots.reduce((sum, { volume_size: size }) => sum + (size ?? 0), 0);
  return image.size === null ? null : Math.ceil(image.size / 2 ** 30);
}

async function removeAll(
  cloud: Cloud,
  cluster: ClusterTag,
  snapshots: readonly Snapshot[],
  signal: AbortSignal,
): Promise<Outcome[]> {
  const regionNames = new Set(snapshots.flatMap(({ regions }) => regions));
  const { found, down } = await cloud.queryRegions(regionNames, (region) => imagesIn(region, cluster, signal));
  // An image that is kept also keeps its volume snapshots.
  const backingSnapshots = new Map(found.map((image) => [image.id, image.protected ? [] : backingSnapshotsOf(image)]));
  const removeBackingSnapshots = async ({ id, regions }: Snapshot): Promise<void> => {
    for (const regionName of regions) {
      const error = down.get(regionName);
      if (error !== undefined) throw error;
      await removeVolumeSnapshots(cloud.region(regionName), backingSnapshots.get(id) ?? [], signal);
    }
  };
  const nameOf = ({ name }: Snapshot): string => name;
  // Run sequentially, because removing a volume's last snapshot also removes the orphaned volume.
  const first = await runAll(snapshots, removeBackingSnapshots, { limit: 1, signal, nameOf });
  const blocked = first.filter(({ ok }) => !ok);
  const removable = snapshots.filter(({ name }) => !blocked.some((one) => one.name === name));
  const removeImage = ({ id, regions: [regionName = ''] }: Snapshot): Promise<void> =>
    cloud.region(regionName).remove('glance', `/images/${id}`, signal);
  return [...blocked, ...(await runAll(removable, removeImage, { limit: CONCURRENCY, signal, nameOf }))];
}
