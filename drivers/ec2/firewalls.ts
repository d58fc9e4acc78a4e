/** Applies the network plan to the cluster's security groups, and assigns groups to machines by role. */
import type * as Sdk from '@aws-sdk/client-ec2';

import { RULE_SETS, type Rule, type RuleSet } from '../../src/planning/network/rules.ts';
import {
  type Firewalls,
  type PlannedPlace,
  type RuleChange,
  ruleChangeOf,
  ruleSetOf,
} from '../../src/provision/firewall.ts';
import { partName } from '../../src/provision/parts.ts';
import {
  applyByGroups,
  type GroupHolder,
  type SecurityGroupApi,
  type OpenedGroup,
} from '../../src/provision/rule-groups.ts';
import type { Ec2Ports, Ec2Region } from './api.ts';
import { revokeRules, findGroup, requireGroup, addMissingRules } from './groups.ts';
import type { Ec2Options } from './options.ts';
import { Regions } from './regions.ts';
import { compareRules, RULE_LIMITS, ruleTexts } from './rules.ts';

export function createFirewalls(options: Ec2Options, ports: Ec2Ports = {}): Firewalls {
  const regions = new Regions(options, ports);
  return {
    limits: RULE_LIMITS,
    async checkRegion({ clusterId }, name, signal) {
      const region = (await regions.open(name)).look();
      const Filters = [{ Name: 'group-name', Values: [partName(clusterId, 'base')] }];
      await region.describe(new region.sdk.DescribeSecurityGroupsCommand({ Filters }), signal);
    },
    async compare({ clusterId }, places, _recorded, signal) {
      const changes = [];
      for (const place of places)
        changes.push(await compareIn(await regions.open(place.region), clusterId, place, signal));
      return changes;
    },
    async apply({ clusterId }, places, _recorded, signal) {
      if (!options.firewall) return [];
      const changes = [];
      for (const place of places) {
        const vpc = vpcOf(place);
        changes.push(
          await applyByGroups(place, await groupsIn(await regions.open(place.region), clusterId, vpc, signal)),
        );
      }
      return changes;
    },
  };
}

const vpcOf = ({ network }: PlannedPlace): string => network?.replace(/^ec2:/, '') ?? '';

async function compareIn(
  region: Ec2Region,
  clusterId: string,
  place: PlannedPlace,
  signal: AbortSignal,
): Promise<RuleChange> {
  const Filters = [
    { Name: 'group-name', Values: RULE_SETS.map((set) => partName(clusterId, set)) },
    { Name: 'vpc-id', Values: [vpcOf(place)] },
  ];
  const command = new region.sdk.DescribeSecurityGroupsCommand({ Filters });
  const { SecurityGroups = [] } = await region.describe<Sdk.DescribeSecurityGroupsCommandOutput>(command, signal);
  const groupOf = (set: RuleSet): Sdk.SecurityGroup =>
    SecurityGroups.find(({ GroupName }) => GroupName === partName(clusterId, set)) ?? {};

  const differences = RULE_SETS.map((set) => {
    const { rules } = ruleSetOf(place, set);
    const { missing, surplus, foreign } = compareRules(groupOf(set), rules, groupOf('base').GroupId ?? '');
    return { missing: ruleTexts(missing), surplus: ruleTexts(surplus), foreign };
  });
  return ruleChangeOf(place.region, differences);
}

async function groupsIn(
  region: Ec2Region,
  clusterId: string,
  vpc: string,
  signal: AbortSignal,
): Promise<SecurityGroupApi> {
  const requireSet = (set: RuleSet) => requireGroup(region, clusterId, vpc, partName(clusterId, set), signal);
  const { GroupId: members = '' } = await requireSet('base');
  return {
    async open(set: RuleSet, rules: readonly Rule[]): Promise<OpenedGroup | null> {
      const group = await (rules.length > 0
        ? requireSet(set)
        : findGroup(region, vpc, partName(clusterId, set), signal));
      if (group === undefined) return null;
      const desired = { rules, members, keepNetworks: false };
      const { missing, surplus, foreign } = await addMissingRules(region, clusterId, group, desired, signal);
      return {
        id: group.GroupId ?? '',
        added: ruleTexts(missing),
        removed: ruleTexts(surplus),
        foreign,
        close: () => revokeRules(region, group, surplus, signal),
      };
    },
    async holders(): Promise<GroupHolder[]> {
      const instances = await region.instances({ 'belt.cluster-id': clusterId }, signal);
      return instances.map((instance) => ({
        machine: `${region.name}/${instance.InstanceId}`,
        groups: (instance.SecurityGroups ?? []).map(({ GroupId = '' }) => GroupId),
        change: async (groups) =>
          void (await region.call('mutate', setGroupsCommand(region, instance, groups), signal)),
      }));
    },
  };
}

/** EC2 requires an interface id if an instance has several. belt uses the one that the instance was created with. */
function setGroupsCommand(
  { sdk }: Ec2Region,
  { InstanceId, NetworkInterfaces = [] }: Sdk.Instance,
  groups: readonly string[],
) {
  const Groups = [...groups];
  const first = NetworkInterfaces.find(({ Attachment }) => Attachment?.DeviceIndex === 0);
  return first !== undefined && NetworkInterfaces.length > 1
    ? new sdk.ModifyNetworkInterfaceAttributeCommand({ NetworkInterfaceId: first.NetworkInterfaceId, Groups })
    : new sdk.ModifyInstanceAttributeCommand({ InstanceId, Groups });
}
