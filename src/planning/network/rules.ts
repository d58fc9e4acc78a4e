/** The firewall rules that the planned flows require, in a form that each driver translates for its cloud. */
import {
  AGENT_PORT,
  DATA_PATH_PORT,
  ENGINE_PORT,
  GOSSIP_PORT,
  INVITATION_PORT,
  MESH_PORT,
  NFS_PORT,
  SSH_PORT,
  SWARM_PORT,
  type Protocol,
} from '../../net/ports.ts';
import type { PortRange } from './open-ports.ts';
import { areConnected, type Peerings, type Place } from './place.ts';

/** An allowed source: the cluster's members in the same network, by private address, or a CIDR block. */
export type Source = { readonly kind: 'members' } | { readonly kind: 'block'; readonly cidr: string };

/** The rule groups, each applied to its own machines, in the order in which they are sent to the cloud. */
export const RULE_SETS = ['base', 'managers', 'peers', 'services'] as const;
/** `base` needs no machine addresses, `peers` is for peered networks, `services` for ports limited to a label. */
export type RuleSet = (typeof RULE_SETS)[number];

/** An inbound rule. ESP and ICMP have no ports, so their range is 0 to 0. */
export interface Rule {
  /** The machines that the rule applies to. */
  readonly to: 'members' | 'managers' | 'labelled';
  readonly set: RuleSet;
  readonly protocol: Protocol;
  readonly first: number;
  readonly last: number;
  readonly sources: readonly Source[];
  readonly why: string;
  /** For a port that the configuration opens. */
  readonly isForService?: true;
}

/** The settings that determine the rules. */
export interface RuleSettings {
  /** The operators' CIDR blocks. `anywhere` opens 22 and 2378, which both require a key, and keeps 2376 closed. */
  readonly allowFrom: readonly string[];
  /** `anywhere`: managers' 2378 is open to the world; `listed`: to each member by its address. */
  readonly membersFrom: 'listed' | 'anywhere';
  /** Extra source blocks for members without a public address, such as a NAT gateway's. */
  readonly memberBlocks: readonly string[];
  readonly open: readonly PortRange[];
  /** Blocks that the service ports are open to. */
  readonly openFrom: readonly string[];
  /** The `KEY=VALUE` label of the nodes on which the service ports are open. Default: all machines. */
  readonly openOn?: string | undefined;
  readonly dataPathPort: number;
  /** Whether the engines connect through a mesh. */
  readonly mesh?: boolean;
  /** Whether nodes mount NFS volumes from each other. */
  readonly nfs?: boolean;
  /** Whether the managers run the controller. */
  readonly controller?: boolean;
  /** The source blocks of the invitations that have not expired. */
  readonly invited?: readonly string[];
}

export const DEFAULT_RULES: RuleSettings = {
  allowFrom: [],
  membersFrom: 'listed',
  memberBlocks: [],
  open: [],
  openFrom: ['anywhere'],
  dataPathPort: DATA_PATH_PORT,
};

const ANYWHERE = '0.0.0.0/0';
const MEMBERS: readonly Source[] = [{ kind: 'members' }];

/** Converts `anywhere`, an address or a block to CIDR notation. */
function block(from: string): Source {
  return { kind: 'block', cidr: from === 'anywhere' ? ANYWHERE : from.includes('/') ? from : `${from}/32` };
}

/** Returns the rules for every machine in a network. They do not depend on other machines' addresses. */
export function baseRules(settings: RuleSettings): Rule[] {
  const operators = settings.allowFrom.map(block);
  const named = settings.allowFrom.filter((from) => from !== 'anywhere').map(block);
  const rule = (protocol: Protocol, port: number, sources: readonly Source[], why: string): Rule => ({
    to: 'members',
    set: 'base',
    protocol,
    first: port,
    last: port,
    sources,
    why,
  });
  return [
    rule('tcp', SSH_PORT, operators, 'operators: SSH'),
    rule('tcp', ENGINE_PORT, named, 'operators: Docker API'),
    rule('tcp', AGENT_PORT, operators, 'operators: agents'),
    rule('tcp', SWARM_PORT, MEMBERS, 'engines: Swarm management'),
    rule('tcp', GOSSIP_PORT, MEMBERS, 'engines: gossip'),
    rule('udp', GOSSIP_PORT, MEMBERS, 'engines: gossip'),
    rule('udp', settings.dataPathPort, MEMBERS, 'engines: overlay networks'),
    rule('esp', 0, MEMBERS, 'engines: encrypted overlay networks'),
    rule('icmp', 0, MEMBERS, 'members: path MTU and ping'),
    {
      ...rule('tcp', AGENT_PORT, MEMBERS, 'agents: connections to managers'),
      to: 'managers' as const,
      set: 'managers' as const,
    },
    ...(settings.openOn === undefined ? serviceRules(settings) : []),
  ].filter(({ sources }) => sources.length > 0);
}

function serviceRules({ open, openFrom, openOn }: RuleSettings): Rule[] {
  const place = openOn === undefined ? ({ to: 'members', set: 'base' } as const) : LABELLED;
  const why = `published services${openOn === undefined ? '' : `, on nodes labeled ${openOn}`}`;
  return open.map((ports): Rule => ({ ...place, ...ports, sources: openFrom.map(block), why, isForService: true }));
}
const LABELLED = { to: 'labelled', set: 'services' } as const;

const agents = (sources: readonly Source[], why: string): Rule => ({
  to: 'managers',
  set: 'managers',
  protocol: 'tcp',
  first: AGENT_PORT,
  last: AGENT_PORT,
  sources,
  why,
});

/**
 * Returns the rules for one network: the base rules, plus access to its managers from other networks. Managers there
 * are allowed by address, and other members by address or from anywhere.
 */
export function rulesOf(
  network: string | null,
  places: readonly Place[],
  settings: RuleSettings,
  peerings: Peerings,
): Rule[] {
  const here = places.filter((place) => place.network === network);
  const outside = here.some(({ role }) => role === 'manager') ? places.filter((one) => one.network !== network) : [];
  const foreign = outside.flatMap((one) => {
    const address = areConnected(one.network, network, peerings) ? (one.privateIpv4 ?? one.publicIpv4) : one.publicIpv4;
    return address === null ? [] : [{ role: one.role, source: block(address) }];
  });
  const isOpen = settings.membersFrom === 'anywhere' && outside.length > 0;
  const of = (manager: boolean): Source[] =>
    foreign.filter(({ role }) => (role === 'manager') === manager).map(({ source }) => source);
  const listed = outside.length === 0 ? [] : [...of(false), ...settings.memberBlocks.map(block)];
  return [
    ...baseRules(settings),
    ...peeredRules(network, places, settings, peerings),
    ...(settings.controller === true ? controllerRules(here, places, settings, peerings) : []),
    ...(settings.controller !== true && settings.mesh === true ? fenceRules(here, places) : []),
    {
      ...agents((settings.invited ?? []).map(block), 'invited machines'),
      first: INVITATION_PORT,
      last: INVITATION_PORT,
    },
    ...(settings.mesh === true ? [MESH_RULE] : []),
    ...(settings.nfs === true ? [NFS_RULE] : []),
    ...(settings.openOn === undefined ? [] : serviceRules(settings)),
    ...(isOpen
      ? [agents([block('anywhere')], 'members from anywhere')]
      : [agents(of(true), 'managers in other networks'), agents(listed, 'members in other networks')]),
  ].filter(({ sources }) => sources.length > 0);
}

/**
 * Returns the rules that let the managers connect to the machines `here` as operators do. A manager connects from its
 * public address to a public one, and from its private address to a machine that has no other.
 */
function controllerRules(
  here: readonly Place[],
  places: readonly Place[],
  { memberBlocks }: RuleSettings,
  peerings: Peerings,
): Rule[] {
  const [hasPublic, hasPrivate] = [true, false].map((is) => here.some((one) => (one.publicIpv4 !== null) === is));
  const addresses = places
    .filter(({ role }) => role === 'manager')
    .flatMap(({ network, publicIpv4, privateIpv4 }) => [
      ...(hasPublic ? (publicIpv4 === null ? memberBlocks : [publicIpv4]) : []),
      ...(hasPrivate && privateIpv4 !== null && areConnected(network, here[0]?.network ?? null, peerings)
        ? [privateIpv4]
        : []),
    ]);
  const sources = [...new Set(addresses)].map(block);
  const ports = [SSH_PORT, AGENT_PORT, ...(here.some(({ hasEngine }) => hasEngine) ? [ENGINE_PORT] : [])];
  const why = 'controller on the managers';
  return ports.map((port) => ({ to: 'members', set: 'peers', protocol: 'tcp', first: port, last: port, sources, why }));
}

/**
 * Returns the rule that lets the managers of other networks stop the tasks of a returned worker. It must exist before
 * the outage, because a lost region's firewall cannot be changed.
 */
function fenceRules(here: readonly Place[], places: readonly Place[]): Rule[] {
  if (!here.some(({ role, publicIpv4 }) => role !== 'manager' && publicIpv4 !== null)) return [];

  const managers = places.filter(({ role, network }) => role === 'manager' && network !== here[0]?.network);
  const sources = managers.flatMap(({ publicIpv4 }) => (publicIpv4 === null ? [] : block(publicIpv4)));
  return [{ ...agents(sources, 'managers in other networks: lost workers'), to: 'members', set: 'peers' }];
}

/** Open to all, because members behind NAT can have any address. WireGuard ignores unknown keys. */
const MESH_RULE: Rule = {
  to: 'members',
  set: 'peers',
  protocol: 'udp',
  first: MESH_PORT,
  last: MESH_PORT,
  sources: [{ kind: 'block', cidr: ANYWHERE }],
  why: 'engines: WireGuard mesh',
};

const NFS_RULE: Rule = {
  to: 'members',
  set: 'peers',
  protocol: 'tcp',
  first: NFS_PORT,
  last: NFS_PORT,
  sources: MEMBERS,
  why: 'nodes: NFS volumes',
};

/** Returns the rules for members of peered networks, whose private addresses are in no group of this network. */
function peeredRules(
  network: string | null,
  places: readonly Place[],
  settings: RuleSettings,
  peerings: Peerings,
): Rule[] {
  const peers = places
    .filter((one) => one.network !== network && one.hasEngine && areConnected(one.network, network, peerings))
    .flatMap(({ privateIpv4 }) => (privateIpv4 === null ? [] : [block(privateIpv4)]));
  if (peers.length === 0) return [];
  const rule = (protocol: Protocol, port: number): Rule => ({
    to: 'members',
    set: 'peers',
    protocol,
    first: port,
    last: port,
    sources: peers,
    why: 'engines in peered networks',
  });
  return [
    rule('tcp', SWARM_PORT),
    rule('tcp', GOSSIP_PORT),
    rule('udp', GOSSIP_PORT),
    rule('udp', settings.dataPathPort),
    rule('esp', 0),
  ];
}
