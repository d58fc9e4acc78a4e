/**
 * What a cluster's instances need in a region: an image, a key pair and a security group, found by name or made once.
 */
import { hash } from 'node:crypto';
import type * as Sdk from '@aws-sdk/client-ec2';
import { BeltError } from '../../src/errors.ts';
import { whileFailing } from '../../src/concurrency/poll.ts';
import type { Pace } from '../../src/concurrency/clock.ts';
import { baseRulesOf } from '../../src/provision/firewall.ts';
import { partName, usedByOthers } from '../../src/provision/parts.ts';
import type { Ec2Region } from './api.ts';
import { reconcileGroup, requireGroup, ownTags } from './groups.ts';
import { tagsOf } from './machine.ts';
import type { Ec2Options } from './options.ts';

/** An ending instance holds its group and its address for about a minute. */
export const ENDING_MS = 180_000;

export const keyName = (publicKey: string): string =>
  `belt-${hash('sha256', publicKey.trim().split(/\s+/)[1] ?? '').slice(0, 16)}`;

/**
 * The name of the account's key pair that an instance gets, undefined where there is no key at all. EC2 takes one: the
 * one that the configuration names, else the first of the keys, imported where it is missing. The user data lets the
 * others in. Throws `config`.
 */
export async function ensureKeyPair(
  region: Ec2Region,
  clusterId: string,
  publicKeys: readonly string[],
  options: Ec2Options,
  signal: AbortSignal,
): Promise<string | undefined> {
  const find = async (key: string, value: string): Promise<string | undefined> => {
    const command = new region.sdk.DescribeKeyPairsCommand({ Filters: [{ Name: key, Values: [value] }] });
    return (await region.describe<Sdk.DescribeKeyPairsCommandOutput>(command, signal)).KeyPairs?.[0]?.KeyName;
  };
  const { ssh_key_fingerprint: fingerprint } = options;
  if (fingerprint !== undefined) {
    const named = await find('fingerprint', fingerprint);
    if (named !== undefined) return named;
    throw new BeltError('config', `No key pair in ${region.name} has the fingerprint ${fingerprint}`, {
      hint: 'Check ssh_key_fingerprint against the key pairs in that region.',
    });
  }
  const [publicKey] = publicKeys;
  if (publicKey === undefined) return undefined;
  const name = keyName(publicKey);
  if ((await find('key-name', name)) !== undefined) return name;
  const command = new region.sdk.ImportKeyPairCommand({
    KeyName: name,
    PublicKeyMaterial: Buffer.from(publicKey.trim(), 'utf8'),
    TagSpecifications: [{ ResourceType: 'key-pair', Tags: ownTags(clusterId) }],
  });
  await region.callUnless(['InvalidKeyPair.Duplicate'], command, signal);
  return name;
}

/** The id of the security group that all machines of the cluster have, made where it is missing. */
export async function ensureGroup(
  region: Ec2Region,
  clusterId: string,
  options: Ec2Options,
  signal: AbortSignal,
): Promise<string> {
  const vpc = await findVpc(region, options.subnet, signal);
  const group = await requireGroup(region, clusterId, vpc, partName(clusterId), signal);
  await reconcileGroup(region, clusterId, group, baseRulesOf(options, group.GroupId), signal);
  return group.GroupId ?? '';
}

export async function findVpc(region: Ec2Region, subnet: string | undefined, signal: AbortSignal): Promise<string> {
  const { sdk } = region;
  if (subnet !== undefined) {
    const reply = await region.describe<Sdk.DescribeSubnetsCommandOutput>(
      new sdk.DescribeSubnetsCommand({ SubnetIds: [subnet] }),
      signal,
    );
    const vpc = reply.Subnets?.[0]?.VpcId;
    if (vpc !== undefined) return vpc;
  }
  const reply = await region.describe<Sdk.DescribeVpcsCommandOutput>(
    new sdk.DescribeVpcsCommand({ Filters: [{ Name: 'is-default', Values: ['true'] }] }),
    signal,
  );
  const vpc = reply.Vpcs?.find((candidate) => candidate.IsDefault === true)?.VpcId ?? reply.Vpcs?.[0]?.VpcId;
  if (vpc === undefined)
    throw new BeltError('config', `${region.name} has no default VPC`, {
      hint: 'Set ec2.subnet to the ID of a subnet.',
    });
  return vpc;
}

export interface Subnet {
  readonly id: string;
  readonly block: string;
  readonly zone: string;
}

/** The subnets of the network that machines are made in. */
export async function findSubnets(
  region: Ec2Region,
  subnet: string | undefined,
  signal: AbortSignal,
): Promise<Subnet[]> {
  const Filters = [{ Name: 'vpc-id', Values: [await findVpc(region, subnet, signal)] }];
  const command = new region.sdk.DescribeSubnetsCommand({ Filters });
  const reply = await region.describe<Sdk.DescribeSubnetsCommandOutput>(command, signal);
  return (reply.Subnets ?? []).map(({ SubnetId: id = '', CidrBlock: block = '', AvailabilityZone: zone = '' }) => ({
    id,
    block,
    zone,
  }));
}

/** The zones in which that network has a subnet. Their letters differ between regions and accounts. */
export async function findZones(region: Ec2Region, subnet: string | undefined, signal: AbortSignal): Promise<string[]> {
  return [...new Set((await findSubnets(region, subnet, signal)).map(({ zone }) => zone))].sort();
}

/** How the names of the security groups of the cluster's load balancers begin. */
export const balancerGroupPrefix = (clusterId: string): string => `${partName(clusterId)}-lb-`;

/** All security groups of the cluster in the region. */
export async function groupsOf(
  region: Ec2Region,
  clusterId: string,
  signal: AbortSignal,
): Promise<Sdk.SecurityGroup[]> {
  const Filters = [{ Name: 'tag:belt.cluster-id', Values: [clusterId] }];
  const command = new region.sdk.DescribeSecurityGroupsCommand({ Filters });
  return (await region.describe<Sdk.DescribeSecurityGroupsCommandOutput>(command, signal)).SecurityGroups ?? [];
}

/** What the cluster has in the region for its instances. Load balancers outlive the instances, and are left out. */
export async function networkOf(
  region: Ec2Region,
  clusterId: string,
  signal: AbortSignal,
): Promise<{ groups: Sdk.SecurityGroup[]; keys: Sdk.KeyPairInfo[] }> {
  const { sdk } = region;
  const Filters = [{ Name: 'tag:belt.cluster-id', Values: [clusterId] }];
  const all = await groupsOf(region, clusterId, signal);
  const groups = all.filter(({ GroupName = '' }) => !GroupName.startsWith(balancerGroupPrefix(clusterId)));
  const keys = await region.describe<Sdk.DescribeKeyPairsCommandOutput>(
    new sdk.DescribeKeyPairsCommand({ Filters }),
    signal,
  );
  return { groups, keys: keys.KeyPairs ?? [] };
}

/**
 * Removes what the cluster had in the region. A group is held by instances until they have ended, which is waited for:
 * once the cluster is forgotten it would not be looked for.
 */
export async function removeNetwork(
  region: Ec2Region,
  clusterId: string,
  pace: Pace,
  signal: AbortSignal,
): Promise<void> {
  const { groups, keys } = await networkOf(region, clusterId, signal);
  for (const { KeyName } of keys) await removeKeyPair(region, KeyName ?? '', signal);
  const ordered = groups.toSorted((a, b) => removalOrder(a.GroupName, b.GroupName));
  for (const { GroupId } of ordered) await removeGroup(region, GroupId ?? '', pace, signal);
}

/** The other groups' rules refer to the cluster's base group, which has the shortest name and must be removed last. */
export const removalOrder = (name = '', other = ''): number => other.length - name.length;

export async function removeKeyPair(region: Ec2Region, name: string, signal: AbortSignal): Promise<void> {
  await region.call('mutate', new region.sdk.DeleteKeyPairCommand({ KeyName: name }), signal);
}

/** What keeps a group of a cluster without instances: instances of others that have it, and groups that name it. */
export async function usersOf(region: Ec2Region, id: string, signal: AbortSignal): Promise<string[]> {
  const isOther = (one: Parameters<typeof tagsOf>[0]): boolean => tagsOf(one)['belt.cluster-id'] === undefined;
  const inUse = [
    { Name: 'instance.group-id', Values: [id] },
    { Name: 'instance-state-name', Values: ['pending', 'running', 'stopping', 'stopped'] },
  ];
  const instances = new region.sdk.DescribeInstancesCommand({ Filters: inUse });
  const { Reservations = [] } = await region.describe<Sdk.DescribeInstancesCommandOutput>(instances, signal);
  const named = [{ Name: 'ip-permission.group-id', Values: [id] }];
  const groups = new region.sdk.DescribeSecurityGroupsCommand({ Filters: named });
  const reply = await region.describe<Sdk.DescribeSecurityGroupsCommandOutput>(groups, signal);
  return [
    ...Reservations.flatMap(({ Instances = [] }) => Instances.filter(isOther).map(({ InstanceId = '' }) => InstanceId)),
    ...(reply.SecurityGroups ?? []).filter(isOther).map(({ GroupId = '' }) => GroupId),
  ];
}

/** Removes a group once its last instance has ended. Throws `driver` at once where others use it. */
export async function removeGroup(region: Ec2Region, id: string, pace: Pace, signal: AbortSignal): Promise<void> {
  const remove = (): Promise<void> =>
    region.callUnless(['InvalidGroup.NotFound'], new region.sdk.DeleteSecurityGroupCommand({ GroupId: id }), signal);
  const isHeldByOwn = async ({ reason }: BeltError): Promise<boolean> => {
    if (reason !== 'DependencyViolation') return false;
    const others = await usersOf(region, id, signal);
    if (others.length > 0) throw usedByOthers(`security group ${id}`, others);
    return true;
  };
  await whileFailing(isHeldByOwn, remove, { forMs: ENDING_MS, pace }, signal);
}
