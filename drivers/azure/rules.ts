/** Converts planned rules to network security group rules, and determines who owns existing rules. Pure. */
import type { SecurityRule } from '@azure/arm-network';
import { chunk } from 'es-toolkit/array';
import { canonicalCidr, contains, formatCidr, requireCidr } from '../../src/net/cidr.ts';
import type { Protocol } from '../../src/net/ports.ts';
import type { RuleLimits } from '../../src/planning/network/limits.ts';
import type { Rule } from '../../src/planning/network/rules.ts';
import type { BalancerSettings } from '../../src/planning/load-balancers/model.ts';

/** Azure's limit on rules per group. Addresses and networks stay below their own limit of 4,000 per group. */
export const RULE_LIMITS: RuleLimits = { rules: 1000, sources: null };

/** The names that belt gives its rules. */
const MANAGED_RULE_NAME =
  /^belt-(close-members|(base|managers|peers|services)-(tcp|udp|esp|icmp)-(all|\d+)(-\d+){0,2})$/;
/** The rules of a load balancer, with its name. */
const BALANCER_RULE = /^belt-lb-([a-z0-9-]+)_(?:clients|probe)$/;
/** Rules of early versions. Users choose such names too, so the priority and the protocol must match as well. */
const LEGACY = new Set([
  'operators 100 Tcp',
  'docker 110 Tcp',
  'members-tcp 120 Tcp',
  'members-udp 130 Udp',
  'members-esp 140 Esp',
]);
const OPERATOR_RULES = /^(belt-base-tcp-(22|2376|2378)(-\d+)?|operators|docker)$/;
/** The first priority of belt's rules, which take one each. Users may place their rules before or after them. */
const FIRST_PRIORITY = 1000;
/** Maximum number of sources per rule. */
const SOURCES_PER_RULE = 500;
/** The last valid priority. Azure's default rule lets every machine in the network reach every port. */
const LAST_PRIORITY = 4096;

/** Rule to be written; `name` and `priority` are belt's. */
type DesiredRule = SecurityRule & { readonly name: string; readonly priority: number };

const PROTOCOL: Readonly<Record<Protocol, string>> = { tcp: 'Tcp', udp: 'Udp', esp: 'Esp', icmp: 'Icmp' };

/** Azure allows all traffic within a virtual network unless a rule denies it. */
const DENY_VNET_RULE: DesiredRule = {
  name: 'belt-close-members',
  priority: LAST_PRIORITY,
  protocol: '*',
  access: 'Deny',
  direction: 'Inbound',
  sourceAddressPrefix: 'VirtualNetwork',
  sourcePortRange: '*',
  destinationAddressPrefix: '*',
  destinationPortRange: '*',
};

/** Drops duplicate and nested blocks, because Azure rejects a rule whose sources overlap. */
function outermost(texts: readonly string[]): string[] {
  const blocks = [...new Set(texts.map(canonicalCidr))].map(requireCidr);
  const networks = blocks.filter(({ prefix }) => prefix < 32);
  return blocks.filter((one) => !networks.some((other) => other !== one && contains(other, one))).map(formatCidr);
}

/** Splits a rule's sources into one list per Azure rule. A service tag requires a separate rule. */
function prefixesOf({ sources }: Rule): string[][] {
  const blocks = outermost(sources.flatMap((source) => (source.kind === 'block' ? [source.cidr] : [])));
  // Azure's `Internet` would leave out the machines of the network itself.
  const outside = blocks.includes('0.0.0.0/0') ? [['*']] : chunk(blocks, SOURCES_PER_RULE);
  return sources.some(({ kind }) => kind === 'members') ? [...outside, ['VirtualNetwork']] : outside;
}

/**
 * Planned rules as inbound rules. One group covers the whole subnet, so a rule for specific machines uses their private
 * addresses (`destinations`) as its destination. The last rule closes what Azure leaves open between machines of a network.
 */
export function securityRules(
  rules: readonly Rule[],
  destinations: Readonly<Partial<Record<Rule['to'], readonly string[]>>> = {},
): DesiredRule[] {
  const addressesOf = ({ to }: Rule): readonly string[] => (to === 'members' ? ['*'] : (destinations[to] ?? []));
  const needed = rules.filter((rule) => addressesOf(rule).length > 0);
  const named = new Map<string, number>();
  const allowed = needed.flatMap((rule) => {
    const to = addressesOf(rule);
    return prefixesOf(rule).map((from) => {
      const ports = rule.first === 0 ? '*' : rule.first === rule.last ? `${rule.first}` : `${rule.first}-${rule.last}`;
      const base = `belt-${rule.set}-${rule.protocol}-${ports === '*' ? 'all' : ports}`;
      const count = (named.get(base) ?? 0) + 1;
      named.set(base, count);
      return {
        name: count === 1 ? base : `${base}-${count}`,
        protocol: PROTOCOL[rule.protocol],
        access: 'Allow',
        direction: 'Inbound',
        sourcePortRange: '*',
        destinationPortRange: ports,
        ...(to.length === 1 ? { destinationAddressPrefix: to[0] as string } : { destinationAddressPrefixes: [...to] }),
        ...(from.length === 1 ? { sourceAddressPrefix: from[0] as string } : { sourceAddressPrefixes: from }),
      };
    });
  });
  return [...allowed.map((rule, at): DesiredRule => ({ ...rule, priority: FIRST_PRIORITY + at })), DENY_VNET_RULE];
}

/** The rules for a balancer's members. Its probes belong to the tag `VirtualNetwork`, which the last rule denies. */
export function balancerRules(name: string, settings: BalancerSettings, members: readonly string[]): DesiredRule[] {
  const rule = (kind: string, source: string, ports: readonly number[]): DesiredRule => ({
    name: `belt-lb-${name}_${kind}`,
    priority: FIRST_PRIORITY,
    protocol: 'Tcp',
    access: 'Allow',
    direction: 'Inbound',
    sourceAddressPrefix: source,
    sourcePortRange: '*',
    destinationAddressPrefixes: [...members],
    destinationPortRanges: ports.map(String),
  });
  if (members.length === 0) return [];
  return [rule('clients', '*', settings.ports), rule('probe', 'AzureLoadBalancer', [settings.health.port])];
}

/** The difference between a group's actual and desired inbound rules, by name. */
export interface RuleDifference {
  readonly missing: string[];
  readonly surplus: string[];
  /** Rules that belt does not own. */
  readonly foreign: string[];
  readonly foreignRules: SecurityRule[];
  /** The complete target list: desired rules plus foreign rules, which keep their priorities. */
  readonly rules: SecurityRule[];
}

/**
 * The rule sets to compare. A create only knows the base set. `keepOperators` leaves operator rules unchanged when the
 * operators are unknown.
 */
export interface ComparisonScope {
  readonly all: boolean;
  readonly keepOperators: boolean;
  /** Compare only the rules of this load balancer. Without it, no balancer's rules are compared. */
  readonly balancer?: string;
}

function isOurs(rule: SecurityRule): boolean {
  const { name = '', direction, access, priority, protocol, destinationPortRanges: ports = [] } = rule;
  if (direction === 'Outbound') return false;
  if (MANAGED_RULE_NAME.test(name) || BALANCER_RULE.test(name)) return true;
  const hasOwnPorts = protocol === 'Esp' || ports.some((port) => ['2376', '2378', '7946'].includes(port));
  return access === 'Allow' && hasOwnPorts && LEGACY.has(`${name} ${priority} ${protocol}`);
}

export function compareRules(
  actual: readonly SecurityRule[],
  planned: readonly DesiredRule[],
  { all, keepOperators, balancer }: ComparisonScope,
): RuleDifference {
  const inbound = actual.filter(({ direction }) => direction !== 'Outbound');
  const isCompared = ({ name = '' }: SecurityRule): boolean =>
    BALANCER_RULE.exec(name)?.[1] === balancer &&
    (all || !/^belt-(managers|peers|services)-/.test(name)) &&
    !(keepOperators && OPERATOR_RULES.test(name));
  const foreign = actual.filter((rule) => !isOurs(rule));
  const kept = inbound.filter((rule) => isOurs(rule) && !isCompared(rule));
  const desired = assignPriorities(planned, inbound, [...foreign, ...kept]);
  const desiredTexts = new Map(desired.map((rule) => [rule.name, textOf(rule)]));
  const existing = new Map(inbound.map((rule) => [rule.name ?? '', textOf(rule)]));
  return {
    missing: desired.filter(({ name }) => !existing.has(name)).map(({ name }) => name),
    surplus: inbound
      .filter((rule) => isOurs(rule) && isCompared(rule) && desiredTexts.get(rule.name ?? '') !== textOf(rule))
      .map(describeRule),
    foreign: inbound.filter((rule) => !isOurs(rule)).map(describeRule),
    foreignRules: inbound.filter((rule) => !isOurs(rule)),
    rules: [...desired, ...kept, ...foreign],
  };
}

/** Assigns priorities. An existing rule keeps its own, since users place their rules before and after it. */
function assignPriorities(
  desired: readonly DesiredRule[],
  inbound: readonly SecurityRule[],
  others: readonly SecurityRule[],
): DesiredRule[] {
  const current = new Map(inbound.map(({ name, priority }) => [name, priority]));
  const taken = new Set([
    ...others.filter(({ direction }) => direction !== 'Outbound').map(({ priority }) => priority),
    ...desired.map(({ name }) => current.get(name)),
  ]);
  return desired.map((rule) => {
    const isLast = rule.priority === LAST_PRIORITY;
    const priority =
      current.get(rule.name) ??
      (isLast ? nextFreePriority(LAST_PRIORITY, -1, taken) : nextFreePriority(FIRST_PRIORITY, 1, taken));
    taken.add(priority);
    return { ...rule, priority };
  });
}

function nextFreePriority(from: number, step: number, taken: ReadonlySet<number | undefined>): number {
  let priority = from;
  while (taken.has(priority)) priority += step;
  return priority;
}

/** Returns a canonical description of a rule's effect. Omits the priority, which belt chooses. */
function textOf(rule: SecurityRule): string {
  const list = (one: string | undefined, several: readonly string[] | undefined): string[] =>
    [one ?? [], several ?? []].flat().map(canonicalCidr).sort();
  return JSON.stringify([
    rule.protocol,
    rule.access,
    list(rule.sourceAddressPrefix, rule.sourceAddressPrefixes),
    list(rule.destinationAddressPrefix, rule.destinationAddressPrefixes),
    [rule.destinationPortRange ?? [], rule.destinationPortRanges ?? []].flat().sort(),
  ]);
}

function describeRule({ name = '', protocol, sourceAddressPrefix: from }: SecurityRule): string {
  return `${name} (${protocol}${from === undefined ? '' : ` ${from}`})`;
}

/** What the rules allow, as `tcp 22 203.0.113.7/32`. One rule of Azure has many sources. */
export function allowedBy(rules: readonly SecurityRule[]): Set<string> {
  const textsOf = (rule: SecurityRule): string[] => {
    const sources = [rule.sourceAddressPrefix ?? [], rule.sourceAddressPrefixes ?? []].flat();
    const ports = [rule.destinationPortRange ?? [], rule.destinationPortRanges ?? []].flat();
    const blocks = sources.map((source) => (source === '*' ? '0.0.0.0/0' : canonicalCidr(source)));
    return ports.flatMap((port) => blocks.map((block) => `${rule.protocol?.toLowerCase()} ${port} ${block}`));
  };
  return new Set(rules.filter(({ access }) => access === 'Allow').flatMap(textsOf));
}
