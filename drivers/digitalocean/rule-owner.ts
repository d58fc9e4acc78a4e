/**
 * Decides which sources of a firewall's rules belt added. DigitalOcean has no field for a mark, so belt recognizes the
 * pattern that all of its releases write: one allow rule per port, with each source on a fixed set of ports. Pure.
 */
import { canonicalCidr } from '../../src/net/cidr.ts';
import type { FoundRule } from './responses.ts';

const [SSH, ENGINE, AGENT, NFS] = ['tcp 22', 'tcp 2376', 'tcp 2378', 'tcp 2049'];
/** belt opens all of these to a member network or peer. */
const SWARM_PORTS: readonly string[] = ['tcp 2377', 'tcp 7946', 'udp 7946'];
const WORLD: readonly string[] = ['0.0.0.0/0', '::/0'];
/** The ranges that belt chooses for its VPCs. A deleted VPC is no longer listed, but its rules remain. */
const OWN_NETWORK = /^10\.\d+\.0\.0\/16$/;
const KNOWN_FIELDS: readonly string[] = ['protocol', 'ports', 'sources', 'action'];
/** The API's limit on sources per rule. belt continues in another rule after it. */
export const SOURCES_MAX = 1000;

export interface Judgement {
  /** The cluster's tag, which an earlier release named as a source. */
  readonly tag: string;
  /** UDP port of overlay networks. */
  readonly dataPathPort: number;
  /** The firewall is the one for members of peered networks, each of them let in by its address. */
  readonly isForPeers?: boolean;
  /** The firewall is the one that opens the managers' agent port to other members. */
  readonly isForManagers?: boolean;
  /** Rules that were planned before, as `tcp 80 0.0.0.0/0`. */
  readonly recorded: readonly string[];
  /** Leaves operator rules unchanged when the plan has no operators. */
  readonly keepOperators: boolean;
}

/** `tcp 22`, or `icmp 0`. */
export const portOf = ({ protocol, ports }: FoundRule): string => `${protocol} ${ports === 'all' ? '0' : ports}`;

/** The networks and tags that a rule applies to. */
export const namesOf = ({ sources }: FoundRule): string[] => [
  ...(sources.addresses ?? []).map(canonicalCidr),
  ...(sources.tags ?? []),
];

export const allows = (rule: FoundRule): boolean => (rule['action'] ?? 'allow') === 'allow';

/**
 * The rules that belt could have written: allow rules without extra fields. A field that every rule has was added by
 * the API, not by a user.
 */
export function plainRules(rules: readonly FoundRule[]): FoundRule[] {
  const has = (rule: FoundRule, key: string): boolean => (rule[key] ?? '') !== '';
  const isExtra = (key: string): boolean => !KNOWN_FIELDS.includes(key) && !rules.every((rule) => has(rule, key));
  return rules.filter((rule) => allows(rule) && !Object.keys(rule).some((key) => has(rule, key) && isExtra(key)));
}

/** Why belt added a source: for an operator, or for a member or service. Null: belt did not add it. */
export type Owner = (rule: FoundRule, name: string) => 'operator' | 'cluster' | null;

/** `plain`: the firewall's {@link plainRules}. `wanted`: the planned sources, as `tcp 22 203.0.113.7/32`. */
export function ownerIn(plain: readonly FoundRule[], wanted: ReadonlySet<string>, judgement: Judgement): Owner {
  const { tag, dataPathPort, isForPeers = false, isForManagers = false } = judgement;
  const open = new Set(plain.flatMap((rule) => namesOf(rule).map((name) => `${portOf(rule)} ${name}`)));
  const recorded = new Set(judgement.recorded);
  const memberPorts = [...SWARM_PORTS, AGENT, 'udp 4789', `udp ${dataPathPort}`, 'icmp 0'];
  const isMember = (name: string): boolean =>
    (name === tag || OWN_NETWORK.test(name) || (isForPeers && name.endsWith('/32'))) &&
    SWARM_PORTS.every((port) => open.has(`${port} ${name}`));
  const isController = (name: string): boolean => [SSH, AGENT].every((port) => open.has(`${port} ${name}`));
  const agentRules = plain.filter((rule) => portOf(rule) === AGENT);
  const isPlanned = (rule: FoundRule): boolean => namesOf(rule).some((name) => wanted.has(`${AGENT} ${name}`));
  const operatorsIn = (rule: FoundRule): string[] => namesOf(rule).filter((name) => open.has(`${SSH} ${name}`));
  // Of several rules that look like belt's, the others are a user's copies for further addresses.
  const candidates = isForManagers || isForPeers ? [] : agentRules.filter((rule) => operatorsIn(rule).length > 0);
  const operators = new Set(
    (candidates.some(isPlanned) ? candidates.filter(isPlanned) : candidates.slice(0, 1)).flatMap(operatorsIn),
  );
  const isSplit = agentRules.some((rule) => namesOf(rule).length >= SOURCES_MAX);
  const hasMembers = (rule: FoundRule): boolean => namesOf(rule).some((name) => OWN_NETWORK.test(name));
  const ofManagers = new Set(
    isForManagers ? agentRules.filter((rule) => isSplit || isPlanned(rule) || hasMembers(rule)) : [],
  );
  return (rule, name) => {
    const port = portOf(rule);
    const text = `${port} ${name}`;
    if (wanted.has(text) || recorded.has(text) || ofManagers.has(rule)) return 'cluster';
    if (isForPeers && port === NFS && OWN_NETWORK.test(name)) return 'cluster';
    // The controller's rules for a manager that no longer exists.
    if (isForPeers && [SSH, ENGINE, AGENT].includes(port) && isController(name)) return 'cluster';
    if (memberPorts.includes(port) && isMember(name)) return 'cluster';
    const isOperatorPort = port === SSH || port === AGENT || (port === ENGINE && !WORLD.includes(name));
    return isOperatorPort && operators.has(name) ? 'operator' : null;
  };
}
