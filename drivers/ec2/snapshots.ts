/**
 * Snapshots of instances are images: EC2 takes a name once in an account and region, so that asking again makes nothing
 * twice. An image lies on snapshots of disks, which go after it.
 */
import type * as Sdk from '@aws-sdk/client-ec2';
import { isBeltError, type Outcome } from '../../src/errors.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import { realPace } from '../../src/concurrency/clock.ts';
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
import { type Ec2Ports, type Ec2Region, OURS } from './api.ts';
import { LOGIN_TAG } from './kept-defaults.ts';
import { imageUser, tagsOf } from './machine.ts';
import type { Ec2Options } from './options.ts';
import { CONCURRENCY, Regions } from './regions.ts';
import { diskDevicesOf } from './disks.ts';

/** On images, and on disk snapshots whose image is about to go: which snapshot of belt's they are. */
const WHICH = 'belt.snapshot';

export function createSnapshots(options: Ec2Options, ports: Ec2Ports = {}): Snapshots {
  const regions = new Regions(options, ports);
  return {
    take(cluster, machines, label, signal): AsyncIterable<Outcome<Snapshot>> {
      const list = (those: readonly Machine[]) =>
        regions.ask(new Set(those.map(({ region }) => region)), (region) => listIn(region, cluster, signal));
      const take = async (machine: Machine): Promise<'asked' | 'there'> =>
        ask(await regions.open(machine.region), cluster, machine, label, signal);
      return takeSnapshots(
        machines,
        label,
        { cloud: 'EC2', limit: CONCURRENCY, pace: ports.pace ?? realPace, list, ask: take },
        signal,
      );
    },
    async list(cluster, signal): Promise<Snapshot[]> {
      const { found, down } = await regions.askAll((region) => listIn(region, cluster, signal), signal);
      const silent = [...down].find(([region, error]) => regions.matters(region, error));
      if (silent !== undefined && found.length === 0) throw silent[1];
      return [...found];
    },
    remove(cluster, snapshots, signal): Promise<Outcome[]> {
      const act = async ({ name, id, regions: [place = ''] }: Snapshot): Promise<void> =>
        remove(await regions.open(place), cluster, id, name, signal);
      return runAll(snapshots, act, { limit: CONCURRENCY, signal, nameOf: ({ name }) => name });
    },
  };
}

/**
 * Without a reboot: a manager that goes down for its picture could cost the quorum. What is on the disk then is what a
 * power cut would leave.
 */
async function ask(
  region: Ec2Region,
  cluster: ClusterTag,
  machine: Machine,
  label: string,
  signal: AbortSignal,
): Promise<'asked' | 'there'> {
  const name = snapshotName(machine.name, label);
  const Tags = tagsFor(cluster, name);
  // An image includes every attached volume, so each machine from it would get a copy of the cluster's disks.
  const omitted = (await diskDevicesOf(region, cluster, machine, signal)).map((DeviceName) => ({
    DeviceName,
    NoDevice: '',
  }));
  const command = new region.sdk.CreateImageCommand({
    InstanceId: withinRegion(machine.id),
    Name: nameOnCloud(cluster, machine.name, label),
    NoReboot: true,
    BlockDeviceMappings: omitted.length === 0 ? undefined : omitted,
    TagSpecifications: [{ ResourceType: 'image', Tags: [...Tags, { Key: LOGIN_TAG, Value: imageUser(machine.tags) }] }],
  });
  try {
    await region.call('mutate', command, signal);
    return 'asked';
  } catch (error) {
    if (isBeltError(error) && error.reason === 'InvalidAMIName.Duplicate') return 'there';
    throw error;
  }
}

function tagsFor(cluster: ClusterTag, name: string): Sdk.Tag[] {
  return Object.entries({ [OURS]: '1', 'belt.cluster-id': cluster.clusterId, [WHICH]: name, Name: name }).map(
    ([Key, Value]) => ({ Key, Value }),
  );
}

/** The image as a snapshot; none where it is another's. */
function snapshotsOf(image: Sdk.Image, cluster: ClusterTag, region: string): Snapshot[] {
  const read = readNameOnCloud(cluster, image.Name ?? '');
  if (read === null || image.ImageId === undefined) return [];
  const sizes = (image.BlockDeviceMappings ?? []).flatMap(({ Ebs }) => Ebs?.VolumeSize ?? []);
  const { machine, label } = read;
  return [
    {
      name: snapshotName(machine, label),
      driver: 'ec2',
      id: image.ImageId,
      machine,
      regions: [region],
      status: image.State === 'available' ? 'ready' : image.State === 'pending' ? 'new' : 'error',
      sizeGb: sizes.length === 0 ? null : sizes.reduce((sum, size) => sum + size, 0),
      createdAt: image.CreationDate ?? null,
    },
  ];
}

async function listIn(region: Ec2Region, cluster: ClusterTag, signal: AbortSignal): Promise<Snapshot[]> {
  const { sdk } = region;
  const Filters = [{ Name: 'tag:belt.cluster-id', Values: [cluster.clusterId] }];
  const { Images = [] } = await region.describe<Sdk.DescribeImagesCommandOutput>(
    new sdk.DescribeImagesCommand({ Owners: ['self'], Filters }),
    signal,
  );
  const images = Images.flatMap((image) => snapshotsOf(image, cluster, region.name));
  // A removal that died half-way leaves disks without their image.
  const known = new Set(images.map(({ name }) => name));
  const { Snapshots: disks = [] } = await region.describe<Sdk.DescribeSnapshotsCommandOutput>(
    new sdk.DescribeSnapshotsCommand({ OwnerIds: ['self'], Filters }),
    signal,
  );
  const widowed = disks.filter((disk) => !known.has(tagsOf(disk)[WHICH] ?? ''));
  return [...images, ...widowed.map((disk) => widowedOf(disk, region.name))];
}

/** A disk without its image, as the snapshot that it was a part of. */
function widowedOf(disk: Sdk.Snapshot, region: string): Snapshot {
  const name = tagsOf(disk)[WHICH] ?? '';
  return {
    name,
    driver: 'ec2',
    id: disk.SnapshotId ?? '',
    machine: name.split('@')[0] ?? '',
    regions: [region],
    status: 'error',
    sizeGb: disk.VolumeSize ?? null,
    createdAt: disk.StartTime?.toISOString() ?? null,
  };
}

async function remove(
  region: Ec2Region,
  cluster: ClusterTag,
  id: string,
  name: string,
  signal: AbortSignal,
): Promise<void> {
  const { sdk } = region;
  const Filters = [
    { Name: 'tag:belt.cluster-id', Values: [cluster.clusterId] },
    { Name: `tag:${WHICH}`, Values: [name] },
  ];
  const tagged = await region.describe<Sdk.DescribeSnapshotsCommandOutput>(
    new sdk.DescribeSnapshotsCommand({ OwnerIds: ['self'], Filters }),
    signal,
  );
  const disks = new Set((tagged.Snapshots ?? []).flatMap(({ SnapshotId }) => SnapshotId ?? []));
  if (id.startsWith('ami-')) {
    const own = await disksOf(region, id, signal);
    // A run after one that died here finds them by their tags: the image no longer references them.
    if (own.length > 0)
      await region.call('tags', new sdk.CreateTagsCommand({ Resources: own, Tags: tagsFor(cluster, name) }), signal);
    for (const disk of own) disks.add(disk);
    await region.callUnless(
      ['InvalidAMIID.NotFound', 'InvalidAMIID.Unavailable'],
      new sdk.DeregisterImageCommand({ ImageId: id }),
      signal,
    );
  }
  for (const SnapshotId of disks)
    await region.callUnless(['InvalidSnapshot.NotFound'], new sdk.DeleteSnapshotCommand({ SnapshotId }), signal);
}

/** Ids of the disks that an image references. */
async function disksOf(region: Ec2Region, image: string, signal: AbortSignal): Promise<string[]> {
  const Filters = [{ Name: 'image-id', Values: [image] }];
  const { Images = [] } = await region.describe<Sdk.DescribeImagesCommandOutput>(
    new region.sdk.DescribeImagesCommand({ Owners: ['self'], Filters }),
    signal,
  );
  return Images.flatMap(({ BlockDeviceMappings = [] }) =>
    BlockDeviceMappings.flatMap(({ Ebs }) => Ebs?.SnapshotId ?? []),
  );
}
