/** Finds the AMI that an instance starts from, and the user that logs in to it. */
import type * as Sdk from '@aws-sdk/client-ec2';

import { BeltError, cmd } from '../../src/errors.ts';
import type { Ec2Region } from './api.ts';
import { FORMER_USER, LOGIN_TAG } from './kept-defaults.ts';
import { tagsOf } from './machine.ts';

export interface Image {
  readonly id: string;
  /** Name of the root disk in this image: a disk of another name would be a second one. */
  readonly rootDevice: string;
  /** Its root disk, where that would outlive the instance and be billed. */
  readonly keptRoot: Sdk.EbsBlockDevice | null;
  readonly sshUser: string;
}

interface System {
  /** Anyone can publish an image under any name, so the owner is always part of the query. */
  readonly ownerIn: (region: string) => string;
  readonly pattern: (architecture: string) => string;
}

/** China and the US government's regions have accounts of their own. */
function canonicalIn(region: string): string {
  if (region.startsWith('cn-')) return '837727238323';
  return region.startsWith('us-gov-') ? '513442679011' : '099720109477';
}

const UBUNTU = 'ubuntu-24.04';
const SYSTEMS: ReadonlyMap<string, System> = new Map([
  ['debian-13', { ownerIn: () => '136693071363', pattern: (cpu: string) => `debian-13-${cpu}-*` }],
  [UBUNTU, { ownerIn: canonicalIn, pattern: (cpu: string) => `ubuntu/images/hvm-ssd*/ubuntu-*-24.04-${cpu}-server-*` }],
]);

function queryFor(image: string, region: string, isArm: boolean): Sdk.DescribeImagesCommandInput {
  const system = SYSTEMS.get(image);
  if (system === undefined) return { ImageIds: [image] };
  return {
    Owners: [system.ownerIn(region)],
    Filters: [
      { Name: 'name', Values: [system.pattern(isArm ? 'arm64' : 'amd64')] },
      { Name: 'state', Values: ['available'] },
    ],
  };
}

/** A snapshot has the user of its machine in a tag. */
const userOf = (image: Sdk.Image): string =>
  tagsOf(image)[LOGIN_TAG] ?? (image.Name?.startsWith('debian-') ? 'admin' : FORMER_USER);

/** An AMI, or the newest one of a system. Only a cluster that keeps the former default has no image. Throws `config`. */
export async function findImage(
  region: Ec2Region,
  given: string | undefined,
  signal: AbortSignal,
  isArm = false,
): Promise<Image> {
  const image = given ?? UBUNTU;
  const command = new region.sdk.DescribeImagesCommand(queryFor(image, region.name, isArm));
  const { Images = [] } = await region.describe<Sdk.DescribeImagesCommandOutput>(command, signal);
  const [newest] = Images.toSorted((a, b) => (b.CreationDate ?? '').localeCompare(a.CreationDate ?? ''));
  if (newest?.ImageId === undefined) {
    const text = 'Set ec2.image to the ID of an AMI in this region.';
    throw new BeltError('config', `Image ${image} not found in ${region.name}`, {
      hint: image === 'debian-13' ? cmd`belt cluster update ec2.image=${UBUNTU}` : text,
      slip: given === undefined ? undefined : { typed: given, meant: SYSTEMS.has(given) ? UBUNTU : 'AMI' },
    });
  }

  const rootDevice = newest.RootDeviceName ?? '/dev/sda1';
  const root = newest.BlockDeviceMappings?.find(({ DeviceName }) => DeviceName === rootDevice);
  const keptRoot = root?.Ebs?.DeleteOnTermination === false ? root.Ebs : null;
  return { id: newest.ImageId, rootDevice, keptRoot, sshUser: userOf(newest) };
}
