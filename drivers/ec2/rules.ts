/** Converts planned rules to security group rules, and determines who owns existing rules. Pure. */
import type * as Sdk from '@aws-sdk/client-ec2';
import { canonicalCidr } from '../../src/net/cidr.ts';
import type { RuleLimits } from '../../src/planning/network/limits.ts';
import type { Protocol } from '../../src/net/ports.ts';
import type { Rule, Source } from '../../src/planning/network/rules.ts';

/** AWS's default quota of rules per group. Each source counts as a rule, and {@link PATH_MTU_RULE} is added. */
export const RULE_LIMITS: RuleLimits = { rules: 60, sources: null, added: 1 };

/** The description on each rule that belt creates. */
const RULE_DESCRIPTION = 'belt';
/** The description of a rule that admits a load balancer. These rules are added and removed with the balancer. */
export const BALANCER_RULE_DESCRIPTION = 'belt: load balancer';
/**
 * ICMP type 3 code 4, which routers send for a packet that was too large. EC2 does not track a connection to a port
 * that is open to all addresses, such as the mesh's, so the message requires an explicit rule ("Path MTU Discovery" in
 * its user guide). Instances send 9001 bytes, and 1500 leave a region.
 */
const PATH_MTU_RULE: Sdk.IpPermission = {
  IpProtocol: 'icmp',
  FromPort: 3,
  ToPort: 4,
  IpRanges: [{ CidrIp: '0.0.0.0/0', Description: RULE_DESCRIPTION }],
};
/** Ports open to operators. */
const OPERATOR_PORTS: readonly string[] = ['tcp 22', 'tcp 2376', 'tcp 2378'];
/** Ports that releases without rule descriptions opened to members. */
const MEMBER_PORTS: readonly string[] = ['tcp 2377', 'tcp 2378', 'tcp 7946', 'udp 7946', 'udp 4789', '50'];

/** How a group's rules differ from those that are planned. */
export interface RuleDifference {
  readonly missing: Sdk.IpPermission[];
  /** Unplanned rules that belt created, or that match those of an earlier release. */
  readonly surplus: Sdk.IpPermission[];
  /** Rules that belt does not own, each as `tcp 80 0.0.0.0/0`. */
  readonly foreign: string[];
}

/**
 * `members` is the id of the group that contains all members. `keepNetworks` leaves CIDR rules unchanged when the plan
 * has no operators.
 */
export function compareRules(
  group: Sdk.SecurityGroup,
  planned: readonly Rule[],
  members: string,
  keepNetworks = false,
): RuleDifference {
  const desired = permissions(planned, members).flatMap(rulesOf);
  const existing = (group.IpPermissions ?? [])
    .flatMap(rulesOf)
    .filter(({ description }) => description !== BALANCER_RULE_DESCRIPTION);
  const desiredTexts = new Set(desired.map(({ text }) => text));
  const existingTexts = new Set(existing.map(({ text }) => text));
  const others = existing.filter(({ text }) => !desiredTexts.has(text));
  const isOurs = ownerTest(existing, members);
  return {
    missing: desired.filter(({ text }) => !existingTexts.has(text)).map(({ permission }) => permission),
    surplus: others
      .filter((rule) => isOurs(rule) && !(keepNetworks && rule.isNetwork))
      .map(({ permission }) => permission),
    foreign: others.filter((rule) => !isOurs(rule)).map(({ text }) => text),
  };
}

/**
 * belt's rules carry its description. In a group that predates descriptions, as its rule for members shows, those
 * without one are belt's too where they follow its pattern: each operator is on both 22 and 2378.
 */
function ownerTest(existing: readonly FoundRule[], members: string): (rule: FoundRule) => boolean {
  const unmarked = new Set(existing.filter(({ description }) => !description).map(({ text }) => text));
  const predatesMarks = unmarked.has(`tcp 2377 ${members}`);
  return ({ description, isNetwork, port, source, text }) => {
    if (!predatesMarks || !unmarked.has(text)) return description === RULE_DESCRIPTION;
    if (!isNetwork) return source === members && MEMBER_PORTS.includes(port);
    return OPERATOR_PORTS.includes(port) && unmarked.has(`tcp 22 ${source}`) && unmarked.has(`tcp 2378 ${source}`);
  };
}

/** Returns one string per permission source. */
export function ruleTexts(rules: readonly Sdk.IpPermission[]): string[] {
  return rules.flatMap(rulesOf).map(({ text }) => text);
}

/** A permission of one source. */
interface FoundRule {
  /** Protocol and ports in canonical form. */
  readonly port: string;
  readonly source: string;
  /** Port and source. */
  readonly text: string;
  readonly isNetwork: boolean;
  readonly description: string | undefined;
  readonly permission: Sdk.IpPermission;
}

/** The fields that identify a group in a request. EC2 returns more fields than it accepts. */
const groupPair = ({ GroupId, Description, UserId }: Sdk.UserIdGroupPair): Sdk.UserIdGroupPair => ({
  GroupId,
  ...(UserId === undefined ? {} : { UserId }),
  ...(Description === undefined ? {} : { Description }),
});

/** `tcp 22`, `udp 5000-5010`, `icmp 3/4`. */
function portText({ IpProtocol, FromPort = -1, ToPort = -1 }: Sdk.IpPermission): string {
  if (IpProtocol === 'tcp' || IpProtocol === 'udp')
    return `${IpProtocol} ${FromPort === ToPort ? FromPort : `${FromPort}-${ToPort}`}`;
  // ICMP has its type and code in the place of ports; -1 is all of them.
  if (IpProtocol === 'icmp' && FromPort !== -1) return `icmp ${FromPort}${ToPort === -1 ? '' : `/${ToPort}`}`;
  return `${IpProtocol}`;
}

/** Splits a permission into one rule per source. EC2 merges sources that share a port. */
function rulesOf(permission: Sdk.IpPermission): FoundRule[] {
  const { IpProtocol, FromPort, ToPort } = permission;
  const { IpRanges = [], Ipv6Ranges = [], UserIdGroupPairs = [], PrefixListIds = [] } = permission;
  const ports = {
    IpProtocol,
    ...(FromPort === undefined ? {} : { FromPort }),
    ...(ToPort === undefined ? {} : { ToPort }),
  };
  const port = portText(permission);
  const rule = (source: string, isNetwork: boolean, description: string | undefined, entry: object): FoundRule => ({
    port,
    source,
    text: `${port} ${source}`,
    isNetwork,
    description,
    permission: { ...ports, ...entry },
  });
  return [
    ...IpRanges.map((entry) => rule(canonicalCidr(entry.CidrIp ?? ''), true, entry.Description, { IpRanges: [entry] })),
    ...Ipv6Ranges.map((entry) =>
      rule(canonicalCidr(entry.CidrIpv6 ?? ''), true, entry.Description, { Ipv6Ranges: [entry] }),
    ),
    ...UserIdGroupPairs.map((entry) =>
      rule(entry.GroupId ?? '', false, entry.Description, { UserIdGroupPairs: [groupPair(entry)] }),
    ),
    ...PrefixListIds.map((entry) =>
      rule(entry.PrefixListId ?? '', false, entry.Description, { PrefixListIds: [entry] }),
    ),
  ];
}

/** EC2's protocol names. ESP only has a number, and protocols without ports use port -1. */
const PROTOCOL: Readonly<Record<Protocol, string>> = { tcp: 'tcp', udp: 'udp', esp: '50', icmp: 'icmp' };

/**
 * Converts planned rules to one permission per source. The ICMP rule also adds {@link PATH_MTU_RULE}. `members` is the id
 * of the group that contains all members.
 */
export function permissions(rules: readonly Rule[], members: string): Sdk.IpPermission[] {
  const source = (from: Source): object =>
    from.kind === 'members'
      ? { UserIdGroupPairs: [{ GroupId: members, Description: RULE_DESCRIPTION }] }
      : { IpRanges: [{ CidrIp: canonicalCidr(from.cidr), Description: RULE_DESCRIPTION }] };
  const all = rules.flatMap(({ protocol, first, last, sources }) =>
    sources.map(
      (from): Sdk.IpPermission => ({
        IpProtocol: PROTOCOL[protocol],
        FromPort: first === 0 ? -1 : first,
        ToPort: first === 0 ? -1 : last,
        ...source(from),
      }),
    ),
  );
  if (rules.some(({ protocol }) => protocol === 'icmp')) all.push(PATH_MTU_RULE);
  // A duplicate would fail the whole call.
  const byText = new Map(all.flatMap(rulesOf).map(({ text, permission }) => [text, permission]));
  return [...byText.values()];
}
