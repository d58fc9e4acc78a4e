/**
 * Starting instances in batches. A batch is one RunInstances call; its members' names stand in one tag of all of them,
 * and each takes the name at its launch index, so that a machine has its name from its first moment, whatever becomes
 * of the tagging that follows.
 */
import { hash } from 'node:crypto';
import type * as Sdk from '@aws-sdk/client-ec2';
import type { Pace } from '../../src/concurrency/clock.ts';
import { pollDelayMs } from '../../src/concurrency/poll.ts';
import { BeltError } from '../../src/errors.ts';
import type { CreateOrder } from '../../src/provision/driver.ts';
import type { ClusterName, ClusterTag, OrderedMachine } from '../../src/machines/machine.ts';
import { decodeNames, encodeNames } from '../../src/machines/name-runs.ts';
import { contains, requireCidr } from '../../src/net/cidr.ts';
import { Ec2Failure, type Ec2Region, OURS } from './api.ts';
import type { Image } from './image.ts';
import { LOGIN_TAG, OWN_IMAGE_TAG } from './kept-defaults.ts';
import { ENDING_MS, type Subnet } from './network.ts';
import type { Ec2Options } from './options.ts';
import { isArmType } from './types.ts';
import { isTaggedManager } from '../../src/machines/manager-identity.ts';

/** Machines asked for in one call: EC2 advises several calls of 100 over one of 500. */
export const BATCH = 100;
const TAG_VALUE_MAX = 256;
const USER_DATA_MAX = 16_384;

/** Machines that one call asks for: of one region and zone, with names that fit one tag. */
export interface Batch {
  readonly region: string;
  readonly zone: string | null;
  readonly names: readonly string[];
  /** Another type than the order's: what it fell back to. */
  readonly type?: string;
  /** The private address that its one machine shall have. */
  readonly privateIpv4?: string;
}

/** Cuts the machines into batches. */
export function batchesOf(machines: readonly OrderedMachine[]): Batch[] {
  const batches: { region: string; zone: string | null; names: string[]; privateIpv4?: string }[] = [];
  for (const { region, zone, name, privateIpv4 } of machines) {
    if (privateIpv4 !== undefined) {
      batches.push({ region, zone, names: [name], privateIpv4 });
      continue;
    }
    const open = batches.findLast(
      (batch) => batch.region === region && batch.zone === zone && batch.privateIpv4 === undefined,
    );
    if (open !== undefined && open.names.length < BATCH && encodeNames([...open.names, name]).length <= TAG_VALUE_MAX)
      open.names.push(name);
    else batches.push({ region, zone, names: [name] });
  }
  return batches;
}

/**
 * The same for the same order, names and place: EC2 then answers with the instances it has made already (at most 64
 * characters).
 */
export function clientToken(order: string, batch: Batch, type: string): string {
  return hash('sha256', JSON.stringify([order, batch.region, batch.zone, type, batch.names]));
}

/**
 * The calls of the order that made these instances, as they were made: each instance carries its batch's names and the
 * token.
 */
export function batchesBegun(order: string, region: string, instances: readonly Sdk.Instance[]): Batch[] {
  const begun = new Map<string, Batch>();
  for (const { ClientToken: token, InstanceType: type = '', Placement, Tags } of instances) {
    const text = Tags?.find((tag) => tag.Key === 'belt.names')?.Value;
    if (token === undefined || text === undefined || begun.has(token)) continue;
    const names = decodeNames(text);
    const batch = [null, Placement?.AvailabilityZone ?? null]
      .map((zone) => ({ region, zone, names, type }))
      .find((one) => clientToken(order, one, type) === token);
    if (batch !== undefined) begun.set(token, batch);
  }
  return [...begun.values()];
}

export interface Place {
  /** The zones to try if one has no capacity. */
  readonly fallbackZones: readonly string[];
  readonly image: Image;
  readonly keyName: string | undefined;
  readonly groups: readonly string[];
  /** Of the network; looked up only where addresses are chosen. */
  readonly subnets: readonly Subnet[];
}

/**
 * The default VPC's subnets give public addresses by themselves, and others do not: there the interface says, and EC2
 * then wants all of this in it.
 */
function networkOf(
  { groups, subnets }: Place,
  { privateIpv4 }: Batch,
  options: Ec2Options,
): Partial<Sdk.RunInstancesCommandInput> {
  const id = privateIpv4 === undefined ? options.subnet : subnetWith(privateIpv4, subnets);
  const subnet = {
    ...(id === undefined ? {} : { SubnetId: id }),
    ...(privateIpv4 === undefined ? {} : { PrivateIpAddress: privateIpv4 }),
  };
  const { public_addresses: AssociatePublicIpAddress } = options;
  if (AssociatePublicIpAddress && id === undefined) return groups.length === 0 ? {} : { SecurityGroupIds: [...groups] };
  const its = groups.length === 0 ? {} : { Groups: [...groups] };
  return { NetworkInterfaces: [{ DeviceIndex: 0, AssociatePublicIpAddress, ...subnet, ...its }] };
}

/** Throws `config` for an address of another network. */
function subnetWith(address: string, subnets: readonly Subnet[]): string {
  const subnet = subnets.find(({ block }) => contains(requireCidr(block), requireCidr(address)));
  if (subnet !== undefined) return subnet.id;
  throw new BeltError('config', `No subnet contains the address ${address}`, {
    hint: 'Set ec2.subnet to a subnet that contains the address.',
  });
}

const SPOT = {
  InstanceMarketOptions: { MarketType: 'spot', SpotOptions: { SpotInstanceType: 'one-time' } },
} as const;

/** The root disk has the CA key and the local volumes, so it is encrypted. It is deleted with its instance. */
function diskOf({ rootDevice, keptRoot }: Image, VolumeSize?: number): Partial<Sdk.RunInstancesCommandInput> {
  const sized =
    VolumeSize === undefined ? { VolumeSize: keptRoot?.VolumeSize } : { VolumeSize, VolumeType: 'gp3' as const };
  return {
    BlockDeviceMappings: [{ DeviceName: rootDevice, Ebs: { ...sized, DeleteOnTermination: true, Encrypted: true } }],
  };
}

function profileOf({ tags }: CreateOrder, options: Ec2Options): Partial<Sdk.RunInstancesCommandInput> {
  const profile = (isTaggedManager(tags) && options.manager_instance_profile) || options.instance_profile;
  if (profile === undefined) return {};
  return { IamInstanceProfile: profile.startsWith('arn:') ? { Arn: profile } : { Name: profile } };
}

/** EC2 rejects a credit specification for types that are not burstable. */
function creditsOf(type: string, { cpu_credits: CpuCredits }: Ec2Options): Partial<Sdk.RunInstancesCommandInput> {
  return CpuCredits === undefined || !/^t\d/.test(type) ? {} : { CreditSpecification: { CpuCredits } };
}

/** A machine that is made alone is born with its name. */
function tagsOf(order: CreateOrder, names: readonly string[], { sshUser }: Image): Sdk.Tag[] {
  const [name = '', ...others] = names;
  const tags = {
    ...order.tags,
    [OURS]: '1',
    'belt.cluster-id': order.clusterId,
    'belt.cluster': order.cluster,
    'belt.order': order.id,
    [LOGIN_TAG]: sshUser,
    ...(order.image !== null && { [OWN_IMAGE_TAG]: '1' }),
    'belt.names': encodeNames(names),
    ...(others.length === 0 ? { Name: name } : {}),
  };
  return Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
}

/** Tags of an instance, of its disk, and of its interface, which a policy for belt may ask for. */
function specify(Tags: Sdk.Tag[]): Sdk.TagSpecification[] {
  const its = Tags.filter((tag) => tag.Key !== 'belt.names');
  return [
    { ResourceType: 'instance', Tags },
    ...(['volume', 'network-interface'] as const).map((ResourceType) => ({ ResourceType, Tags: its })),
  ];
}

/** The call for a batch. Throws `config` for user data larger than EC2 takes. */
export function runInput(
  order: CreateOrder,
  batch: Batch,
  type: string,
  place: Place,
  options: Ec2Options,
): Sdk.RunInstancesCommandInput {
  const userData = order.userData === null ? undefined : Buffer.from(order.userData, 'utf8');
  if (userData !== undefined && userData.length > USER_DATA_MAX)
    throw new BeltError('config', `User data is ${userData.length} bytes, but EC2's limit is ${USER_DATA_MAX}`);
  const count = batch.names.length;
  return {
    ImageId: place.image.id,
    InstanceType: type as Sdk._InstanceType,
    MinCount: options.whole_batches ? count : 1,
    MaxCount: count,
    ClientToken: clientToken(order.id, batch, type),
    ...(place.keyName === undefined ? {} : { KeyName: place.keyName }),
    ...networkOf(place, batch, options),
    ...(batch.zone === null ? {} : { Placement: { AvailabilityZone: batch.zone } }),
    ...(userData === undefined ? {} : { UserData: userData.toString('base64') }),
    ...(order.spot ? SPOT : {}),
    ...diskOf(place.image, options.disk_gb),
    ...profileOf(order, options),
    ...creditsOf(type, options),
    // IMDSv2 only, and by default not from inside containers: they are one hop further away.
    MetadataOptions: { HttpTokens: 'required', HttpPutResponseHopLimit: options.metadata_hop_limit },
    TagSpecifications: specify(tagsOf(order, batch.names, place.image)),
  };
}

/** The tag that instances of the cluster have in common, or those of all clusters of a name. */
export function whoseTag({ cluster, clusterId }: ClusterTag | ClusterName): Record<string, string> {
  return clusterId === null ? { 'belt.cluster': cluster } : { 'belt.cluster-id': clusterId };
}

/**
 * Starts what the call asks for. A machine that is made anew waits for its address, which the instance before it holds
 * until that has ended. Throws {@link Ec2Failure}.
 */
export async function startInstances(
  region: Ec2Region,
  input: Sdk.RunInstancesCommandInput,
  pace: Pace,
  signal: AbortSignal,
): Promise<readonly Sdk.Instance[]> {
  const end = pace.now() + ENDING_MS;
  for (let poll = 0; ; poll += 1) {
    try {
      return await startAsBegun(region, input, signal);
    } catch (error) {
      const isHeld = error instanceof Ec2Failure && error.failure.ec2Code === 'InvalidIPAddress.InUse';
      if (!isHeld || pace.now() > end) throw error;
      await pace.sleep(pollDelayMs(poll, 1), signal);
    }
  }
}

/**
 * A call that a run which died has made already is the same call only with the image that it had then: the newest
 * one may be another since.
 */
async function startAsBegun(
  region: Ec2Region,
  input: Sdk.RunInstancesCommandInput,
  signal: AbortSignal,
): Promise<readonly Sdk.Instance[]> {
  const start = async (ImageId = input.ImageId): Promise<readonly Sdk.Instance[]> => {
    const command = new region.sdk.RunInstancesCommand({ ...input, ImageId });
    const its = { bucket: 'runInstances', count: input.MaxCount ?? 1 } as const;
    return (await region.once<Sdk.RunInstancesCommandOutput>('run', command, signal, its)).Instances ?? [];
  };
  try {
    return await start();
  } catch (error) {
    if (!(error instanceof Ec2Failure) || error.failure.ec2Code !== 'IdempotentParameterMismatch') throw error;
    const listed = await region.instances({ [OURS]: '1' }, signal);
    const begun = listed.find(({ ClientToken: token }) => token === input.ClientToken);
    if (begun?.ImageId === input.ImageId) throw error;
    if (begun !== undefined) return start(begun.ImageId);
    const late = new BeltError('driver_unavailable', 'EC2 does not list the instances from the previous run yet');
    throw new Ec2Failure({ ...error.failure, error: late });
  }
}

/** Where to try in turn: the wanted place, then other zones, then other types, as far as the configuration allows. */
export function* alternatives(
  type: string,
  batch: Batch,
  options: Pick<Ec2Options, 'fallback_types'>,
  fallbackZones: readonly string[] = [],
): Generator<{ type: string; zone: string | null }> {
  yield { type, zone: batch.zone };
  const zones = fallbackZones.filter((zone) => zone !== batch.zone);
  for (const zone of zones) yield { type, zone };
  for (const other of options.fallback_types.filter((one) => isArmType(one) === isArmType(type)))
    for (const zone of [batch.zone, ...zones]) yield { type: other, zone };
}

/** What of an order is not there yet. */
export interface Missing {
  readonly missing: readonly OrderedMachine[];
  /** Batches that were begun and are seen in part. */
  readonly again: readonly Batch[];
  readonly names: ReadonlySet<string>;
  /** Why regions do not answer. */
  readonly down: ReadonlyMap<string, BeltError>;
}
