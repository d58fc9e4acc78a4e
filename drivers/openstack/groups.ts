/** The cluster's security groups: one that all machines have, and one for each other set of rules. */
import { eachOf } from '../../src/concurrency/fan-out.ts';
import { isBeltError } from '../../src/errors.ts';
import type { RuleSet } from '../../src/planning/network/rules.ts';
import { baseRulesOf, type DesiredRules } from '../../src/provision/firewall.ts';
import { partName } from '../../src/provision/parts.ts';
import { SecurityGroup } from './responses.ts';
import type { OpenStackRegion } from './api.ts';
import { ensure, removeWhenUnused } from './ensure.ts';
import { hasStatus } from './errors.ts';
import type { OpenStackOptions } from './options.ts';
import { compareRules, ruleBodies, type RuleDifference } from './rules.ts';
import { ownerDescription } from './tags.ts';

export function ownGroups(region: OpenStackRegion, clusterId: string, signal: AbortSignal): Promise<SecurityGroup[]> {
  return region.all('neutron', '/security-groups', SecurityGroup, signal, { description: ownerDescription(clusterId) });
}

/** Finds or creates the group. Its name is unique to the cluster, because duplicate names break Nova's creates. */
export function requireGroup(
  region: OpenStackRegion,
  clusterId: string,
  set: RuleSet,
  signal: AbortSignal,
): Promise<SecurityGroup> {
  return ensureNamedGroup(region, clusterId, partName(clusterId, set), signal);
}

export function ensureNamedGroup(
  region: OpenStackRegion,
  clusterId: string,
  name: string,
  signal: AbortSignal,
): Promise<SecurityGroup> {
  const desired = {
    find: async () => (await ownGroups(region, clusterId, signal)).find((group) => group.name === name),
    service: 'neutron',
    path: '/security-groups',
    key: 'security_group',
    body: { name, description: ownerDescription(clusterId) },
    schema: SecurityGroup,
  } as const;
  return ensure(region, desired, signal);
}

/** Ensures the group shared by all machines, with the rules that depend only on the options. Returns its id. */
export async function ensureBaseGroup(
  region: OpenStackRegion,
  clusterId: string,
  options: OpenStackOptions,
  signal: AbortSignal,
): Promise<string> {
  const group = await requireGroup(region, clusterId, 'base', signal);
  await reconcileGroup(region, group, baseRulesOf(options, group.id), signal);
  return group.id;
}

export function differenceOf(
  group: Pick<SecurityGroup, 'security_group_rules'>,
  { rules, members, keepNetworks }: DesiredRules,
): RuleDifference {
  return compareRules(group.security_group_rules, ruleBodies(rules, members), keepNetworks);
}

/** Reconciles the group's rules. Adds before removing, so an operator allowed by both sets is never locked out. */
export async function reconcileGroup(
  region: OpenStackRegion,
  group: SecurityGroup,
  desired: DesiredRules,
  signal: AbortSignal,
): Promise<void> {
  const { surplus } = await addMissingRules(region, group, desired, signal);
  await revokeRules(region, surplus, signal);
}

/**
 * Adds missing rules in one call and returns belt's surplus rules. If both sets would exceed the project's quota, the
 * surplus is removed first.
 */
export async function addMissingRules(
  region: OpenStackRegion,
  group: SecurityGroup,
  desired: DesiredRules,
  signal: AbortSignal,
): Promise<RuleDifference> {
  const difference = differenceOf(group, desired);
  const bodies = difference.missing.map((rule) => ({ security_group_id: group.id, ...rule }));
  const post = (rules: readonly object[]): Promise<unknown> =>
    region.call('neutron', 'POST', RULES, { body: { security_group_rules: rules } }, signal);
  if (bodies.length > 0)
    await post(bodies).catch(async (error: unknown) => {
      // Keep the old rules unless removing them guarantees that the new ones fit.
      if (isBeltError(error, 'driver_quota') && difference.surplus.length >= bodies.length)
        return revokeRules(region, difference.surplus, signal).then(() => post(bodies));
      // One duplicate fails the whole call, so after a lost response the rules are retried individually.
      if (!hasStatus(error, 409) || error.code === 'driver_quota') throw error;
      for (const one of bodies)
        await post([one]).catch((refused: unknown) => {
          if (!hasStatus(refused, 409) || refused.code === 'driver_quota') throw refused;
        });
    });
  return difference;
}

const RULES = '/security-group-rules';

/** Removes rules from a group. */
export async function revokeRules(
  region: OpenStackRegion,
  surplus: RuleDifference['surplus'],
  signal: AbortSignal,
): Promise<void> {
  await eachOf(surplus, ({ id }) => region.remove('neutron', `${RULES}/${id}`, signal));
}

/** Removes the cluster's groups once no port has them. */
export async function removeGroups(region: OpenStackRegion, clusterId: string, signal: AbortSignal): Promise<void> {
  const groups = await ownGroups(region, clusterId, signal);
  await eachOf(groups, ({ id }) => removeWhenUnused(region, 'neutron', `/security-groups/${id}`, signal));
}
