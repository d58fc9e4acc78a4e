/** Azure's validation of security group rules beyond the schema. */
import { requireCidr, overlaps } from '../../../src/net/cidr.ts';
import { ArmError, type Body } from './state.ts';

/** The sources of a rule must not overlap (kubernetes-sigs/cloud-provider-azure#6775). */
export function checkSources(group: Body): void {
  const { securityRules = [] } = group['properties'] as {
    securityRules?: { name: string; properties: { sourceAddressPrefixes?: string[] } }[];
  };
  for (const { name, properties } of securityRules) {
    const blocks = (properties.sourceAddressPrefixes ?? []).map(requireCidr);
    if (blocks.some((one, at) => blocks.slice(0, at).some((other) => overlaps(one, other))))
      throw new ArmError(
        400,
        'OverlappingSubnetsNotPermittedInSecurityRule',
        `Security rule parameter SourceAddressPrefixes of ${name} has overlapping subnets.`,
      );
  }
}

/** No two rules of a group share a name, or a priority and a direction. */
export function checkPriorities(group: Body): void {
  const { securityRules = [] } = group['properties'] as { securityRules?: { name: string; properties: Body }[] };
  const names = new Set(securityRules.map(({ name }) => name.toLowerCase()));
  const places = new Set(securityRules.map(({ properties }) => `${properties['direction']} ${properties['priority']}`));
  if (Math.min(names.size, places.size) < securityRules.length)
    throw new ArmError(400, 'SecurityRuleConflict', 'Rules cannot have the same name, or priority and direction.');
}
