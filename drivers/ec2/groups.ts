/** The cluster's security groups and their rules. */
import type * as Sdk from '@aws-sdk/client-ec2';
import { BeltError, isBeltError } from '../../src/errors.ts';
import type { DesiredRules } from '../../src/provision/firewall.ts';
import { type Ec2Region, OURS } from './api.ts';
import { compareRules, RULE_LIMITS, type RuleDifference, ruleTexts } from './rules.ts';

/** The tags on every resource that belt creates for the cluster. */
export const ownTags = (clusterId: string): Sdk.Tag[] => [
  { Key: OURS, Value: '1' },
  { Key: 'belt.cluster-id', Value: clusterId },
];

/** A group of the VPC by its name. */
export async function findGroup(
  region: Ec2Region,
  vpc: string,
  name: string,
  signal: AbortSignal,
): Promise<Sdk.SecurityGroup | undefined> {
  const Filters = [
    { Name: 'group-name', Values: [name] },
    { Name: 'vpc-id', Values: [vpc] },
  ];
  const command = new region.sdk.DescribeSecurityGroupsCommand({ Filters });
  return (await region.describe<Sdk.DescribeSecurityGroupsCommandOutput>(command, signal)).SecurityGroups?.[0];
}

/** Like {@link findGroup}, but creates a missing group. */
export async function requireGroup(
  region: Ec2Region,
  clusterId: string,
  vpc: string,
  name: string,
  signal: AbortSignal,
): Promise<Sdk.SecurityGroup> {
  const existing = await findGroup(region, vpc, name, signal);
  if (existing?.GroupId !== undefined) return existing;
  const input = {
    GroupName: name,
    Description: 'belt: ports of a Docker Swarm',
    VpcId: vpc,
    TagSpecifications: [{ ResourceType: 'security-group' as const, Tags: ownTags(clusterId) }],
  };
  const command = new region.sdk.CreateSecurityGroupCommand(input);
  const duplicate = ['InvalidGroup.Duplicate'];
  const created = await region.callUnless<Sdk.CreateSecurityGroupCommandOutput>(duplicate, command, signal);
  if (created?.GroupId !== undefined) return { GroupId: created.GroupId, GroupName: name, Tags: ownTags(clusterId) };
  // Another run, or a call whose response was lost, created the group. It may not be listed yet.
  return region.retried(async () => {
    const concurrent = await findGroup(region, vpc, name, signal);
    if (concurrent?.GroupId !== undefined) return concurrent;
    throw new BeltError('driver_unavailable', `The new security group in ${region.name} is not visible in EC2 yet`);
  }, signal);
}

/** Reconciles the group's rules. Adds before removing, so an operator allowed by both sets is never locked out. */
export async function reconcileGroup(
  region: Ec2Region,
  clusterId: string,
  group: Sdk.SecurityGroup,
  desired: DesiredRules,
  signal: AbortSignal,
): Promise<void> {
  const { surplus } = await addMissingRules(region, clusterId, group, desired, signal);
  await revokeRules(region, group, surplus, signal);
}

/**
 * Adds missing rules and returns surplus ones. Foreign rules, and rules of a group without belt's tag, are never
 * surplus. If both sets would exceed the group's limit, the surplus is removed first.
 */
export async function addMissingRules(
  region: Ec2Region,
  clusterId: string,
  group: Sdk.SecurityGroup,
  { rules, members, keepNetworks }: DesiredRules,
  signal: AbortSignal,
): Promise<RuleDifference> {
  const { sdk } = region;
  const { GroupId } = group;
  const isOurs = group.Tags?.some(({ Key, Value }) => Key === 'belt.cluster-id' && Value === clusterId) === true;
  const { missing, surplus: unplanned, foreign } = compareRules(group, rules, members, keepNetworks);
  const surplus = isOurs ? unplanned : [];
  // One duplicate rule would fail the whole call, so only missing rules are sent.
  if (missing.length > 0) {
    const command = new sdk.AuthorizeSecurityGroupIngressCommand({ GroupId, IpPermissions: missing });
    const add = () => region.callUnless(['InvalidPermission.Duplicate'], command, signal);
    await add().catch(async (error: unknown) => {
      if (!isBeltError(error) || error.reason !== 'RulesPerSecurityGroupLimitExceeded') throw error;
      // Keep the old rules if the new ones would still not fit.
      if (ruleTexts(group.IpPermissions ?? []).length + missing.length - surplus.length > RULE_LIMITS.rules)
        throw error;
      await revokeRules(region, group, surplus, signal);
      await add();
    });
  }
  return { missing, surplus, foreign };
}

/** Removes rules from a group. */
export async function revokeRules(
  region: Ec2Region,
  { GroupId }: Sdk.SecurityGroup,
  surplus: Sdk.IpPermission[],
  signal: AbortSignal,
): Promise<void> {
  if (surplus.length === 0) return;
  const command = new region.sdk.RevokeSecurityGroupIngressCommand({ GroupId, IpPermissions: surplus });
  await region.callUnless(['InvalidPermission.NotFound'], command, signal);
}
