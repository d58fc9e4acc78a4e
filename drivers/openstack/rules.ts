/** Converts planned rules to Neutron security group rules, and determines who owns existing rules. Pure. */
import { canonicalCidr } from '../../src/net/cidr.ts';
import type { RuleLimits } from '../../src/planning/network/limits.ts';
import type { Rule, Source } from '../../src/planning/network/rules.ts';
import type { GroupRule } from './responses.ts';

/** Neutron's default quota of a whole project; each source is a rule. */
export const RULE_LIMITS: RuleLimits = { rules: 100, sources: null };

/** The description on each rule that belt creates. */
const RULE_DESCRIPTION = 'belt';
const ANYWHERE = '0.0.0.0/0';

/** A rule as it is sent. */
export interface RuleBody {
  readonly direction: 'ingress';
  readonly ethertype: 'IPv4';
  readonly protocol: string;
  readonly port_range_min?: number;
  readonly port_range_max?: number;
  readonly remote_ip_prefix?: string;
  readonly remote_group_id?: string;
  readonly description: string;
}

/** How a group's rules differ from those that are planned. */
export interface RuleDifference {
  readonly missing: RuleBody[];
  /** Unplanned rules that belt created. */
  readonly surplus: GroupRule[];
  /** Rules that belt does not own, each as `tcp 80 0.0.0.0/0`. */
  readonly foreign: string[];
}

/** `keepNetworks` leaves CIDR rules unchanged when the plan has no operators. */
export function compareRules(
  existing: readonly GroupRule[],
  desired: readonly RuleBody[],
  keepNetworks = false,
): RuleDifference {
  const inbound = existing.filter(({ direction }) => direction === 'ingress');
  const desiredTexts = new Set(desired.map(ruleText));
  const existingTexts = new Set(inbound.map(ruleText));
  const others = inbound.filter((rule) => !desiredTexts.has(ruleText(rule)));
  const isOwn = ({ description }: GroupRule): boolean => description === RULE_DESCRIPTION;
  return {
    missing: desired.filter((rule) => !existingTexts.has(ruleText(rule))),
    surplus: others.filter((rule) => isOwn(rule) && !(keepNetworks && rule.remote_group_id === null)),
    foreign: others.filter((rule) => !isOwn(rule)).map(ruleText),
  };
}

/** Formats a rule canonically, such as `tcp 22 203.0.113.7/32` or `esp <group id>`. */
export function ruleText(rule: RuleBody | GroupRule): string {
  const {
    protocol,
    port_range_min: first,
    port_range_max: last,
    remote_group_id: group,
    remote_ip_prefix: block,
  } = rule;
  const ports = first === undefined || first === null ? '' : ` ${first === last ? first : `${first}-${last}`}`;
  const name = String(protocol ?? 'any').replace(/^50$/, 'esp');
  // A user's rule for an address group, or for all of IPv6, has no prefix either. It does not admit all of IPv4.
  const addresses = 'remote_address_group_id' in rule ? rule.remote_address_group_id : null;
  const isIpv6 = rule.ethertype === 'IPv6';
  const source = group ?? addresses ?? canonicalCidr(block ?? (isIpv6 ? '::/0' : ANYWHERE));
  return `${name}${ports} ${source}${isIpv6 && !source.includes(':') ? ' (IPv6)' : ''}`;
}

/** Returns one rule per planned source. `members` is the id of the group that contains all members. */
export function ruleBodies(rules: readonly Rule[], members: string): RuleBody[] {
  const from = (source: Source): object =>
    source.kind === 'members' ? { remote_group_id: members } : { remote_ip_prefix: canonicalCidr(source.cidr) };
  const all = rules.flatMap(({ protocol, first, last, sources }) =>
    sources.map(
      (source): RuleBody => ({
        direction: 'ingress',
        ethertype: 'IPv4',
        protocol,
        ...(first === 0 ? {} : { port_range_min: first, port_range_max: last }),
        ...from(source),
        description: RULE_DESCRIPTION,
      }),
    ),
  );
  // A duplicate would fail the whole call.
  return [...new Map(all.map((rule) => [ruleText(rule), rule])).values()];
}
