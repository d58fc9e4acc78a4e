/** Applies the network plan to the cluster's security groups, and assigns groups to machine ports by role. */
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
import type { OpenStackRegion } from './api.ts';
import { Cloud, type OpenStackPorts } from './cloud.ts';
import { revokeRules, requireGroup, addMissingRules, differenceOf, ownGroups } from './groups.ts';
import { machineId } from './machine.ts';
import { ownPorts } from './network.ts';
import type { OpenStackOptions } from './options.ts';
import { RULE_LIMITS, ruleText } from './rules.ts';

export function createFirewalls(options: OpenStackOptions, ports: OpenStackPorts = {}): Firewalls {
  const cloud = new Cloud(options, ports);
  return {
    limits: RULE_LIMITS,
    checkRegion: ({ clusterId }, region, signal) => ownGroups(cloud.region(region).failFast(), clusterId, signal),
    async compare({ clusterId }, places, _recorded, signal) {
      const changes = [];
      for (const place of places) changes.push(await compareIn(cloud.region(place.region), clusterId, place, signal));
      return changes;
    },
    async apply({ clusterId }, places, _recorded, signal) {
      if (!options.firewall) return [];
      const changes = [];
      for (const place of places)
        changes.push(await applyByGroups(place, await groupsIn(cloud.region(place.region), clusterId, signal)));
      return changes;
    },
  };
}

async function compareIn(
  region: OpenStackRegion,
  clusterId: string,
  place: PlannedPlace,
  signal: AbortSignal,
): Promise<RuleChange> {
  const groups = await ownGroups(region, clusterId, signal);
  const groupOf = (set: RuleSet) => groups.find(({ name }) => name === partName(clusterId, set));

  const differences = RULE_SETS.map((set) => {
    const desired = { rules: ruleSetOf(place, set).rules, members: groupOf('base')?.id ?? '', keepNetworks: false };
    const { missing, surplus, foreign } = differenceOf(groupOf(set) ?? { security_group_rules: [] }, desired);
    return { missing: missing.map(ruleText), surplus: surplus.map(ruleText), foreign };
  });
  return ruleChangeOf(place.region, differences);
}

async function groupsIn(region: OpenStackRegion, clusterId: string, signal: AbortSignal): Promise<SecurityGroupApi> {
  const { id: members } = await requireGroup(region, clusterId, 'base', signal);
  const existing = await ownGroups(region, clusterId, signal);
  return {
    async open(set: RuleSet, rules: readonly Rule[]): Promise<OpenedGroup | null> {
      const known = existing.find(({ name }) => name === partName(clusterId, set));
      const group = known ?? (rules.length > 0 ? await requireGroup(region, clusterId, set, signal) : null);
      if (group === null) return null;
      const desired = { rules, members, keepNetworks: false };
      const { missing, surplus, foreign } = await addMissingRules(region, group, desired, signal);
      return {
        id: group.id,
        added: missing.map(ruleText),
        removed: surplus.map(ruleText),
        foreign,
        close: () => revokeRules(region, surplus, signal),
      };
    },
    async holders(): Promise<GroupHolder[]> {
      return (await ownPorts(region, clusterId, signal)).map(({ id, device_id: server, security_groups: groups }) => ({
        machine: machineId(region.name, server ?? ''),
        groups,
        async change(desired): Promise<void> {
          const body = { port: { security_groups: desired } };
          await region.call('neutron', 'PUT', `/ports/${id}`, { body }, signal);
        },
      }));
    },
  };
}
