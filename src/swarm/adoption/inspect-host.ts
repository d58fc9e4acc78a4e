/** Reads a host's place in a swarm over SSH, without an agent (templates/adoption/inspect.sh). */
import * as v from 'valibot';
import { localStateOf } from '../../planning/engines/engine-info.ts';
import { BeltError } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import { isIpv4, parseAddress } from '../../net/addresses.ts';
import { asHostName } from '../../net/host-name.ts';
import { type HostFirewall, parseFirewall } from '../../net/host-firewall.ts';
import { AGENT_PORT } from '../../net/ports.ts';
import type { SwarmMembership } from '../../planning/adoption/erasure.ts';
import { ApiNode, ApiService } from '../../planning/docker/objects.ts';
import type { FirewallRules } from '../../planning/network/firewall-rules.ts';
import type { Grants, IrreversibleAct } from '../../planning/steps/grants.ts';

/** Runs a script on one host and returns its output. Throws if the login or the script fails. */
export type HostShell = (script: string, as: 'root' | 'user') => Promise<string>;

const text = v.nullish(v.string(), '');
const Info = v.object({
  ServerVersion: text,
  Swarm: v.object({
    NodeID: text,
    NodeAddr: text,
    LocalNodeState: v.picklist(['inactive', 'pending', 'active', 'locked', 'error']),
    Error: v.optional(v.string(), ''),
    ControlAvailable: v.optional(v.boolean(), false),
    RemoteManagers: v.nullish(v.array(v.object({ Addr: text })), []),
    Cluster: v.nullish(
      v.object({
        /** Empty without a quorum. The other fields then have default values. */
        ID: v.optional(text),
        DataPathPort: v.optional(v.number(), 0),
        Spec: v.optional(v.object({ EncryptionConfig: v.optional(v.object({ AutoLockManagers: v.boolean() })) })),
      }),
    ),
  }),
});
type SwarmInfo = v.InferOutput<typeof Info>['Swarm'];

/** A TCP port that a host tries to connect to. */
export interface Probe {
  readonly host: string;
  readonly port: number;
}

export interface HostQuestion {
  readonly lists?: boolean;
  /** Addresses whose agent port is tried. */
  readonly managers?: readonly string[];
  readonly probes?: readonly Probe[];
  readonly rules?: boolean;
}

export interface InspectedHost {
  readonly hostname: string;
  /** The same for all addresses of one running host. */
  readonly instance: string;
  /** `absent`: Docker is not installed. `unavailable`: it does not answer, and may have a swarm on disk. */
  readonly state: SwarmInfo['LocalNodeState'] | 'absent' | 'unavailable';
  readonly swarm: SwarmInfo | null;
  readonly engineVersion: string | null;
  /** The ID of the cluster whose agent is installed. */
  readonly cluster: string | null;
  readonly clusterName: string | null;
  /** Whether the host has a manager's copy of belt's state. */
  readonly hasRaftLog: boolean;
  /** The CA certificates that this agent trusts. Empty without an agent. */
  readonly authority: string;
  readonly isAgentRunning: boolean;
  readonly isBeltNode: boolean;
  readonly usesMesh: boolean;
  /** The host is a node of belt, and was a Swarm manager before belt was installed. */
  readonly predatesBelt: boolean;
  /** The addresses of managers whose agent port the host cannot reach. */
  readonly blocked: readonly string[];
  /** The host's own address on its route to the first manager. Empty if unknown. */
  readonly source: string;
  /** The source address of its default route. Empty if unknown. */
  readonly outbound: string;
  /** The global IPv4 and IPv6 addresses of its interfaces. */
  readonly addresses: readonly string[];
  /** The requested probes that got no answer. */
  readonly closed: readonly Probe[];
  readonly firewall: HostFirewall;
  /** Whether a firewall denies traffic by default, and lacks the rules that a bootstrap gives a created machine. */
  readonly lacksOpenedPorts: boolean;
  /** Whether a rule may admit the agent's port by its number. False unless the rules were requested. */
  readonly namesAgentPort: boolean;
  /** The networks in its IPv4 routing table. */
  readonly routes: readonly string[];
  /** Whether belt's own rules, or those of the mesh, close Docker's ports to strangers. */
  readonly isRestricted: boolean;
  /** Empty unless they were requested. */
  readonly rules: FirewallRules;
  /** Null unless they were requested, and the host is a manager with quorum. */
  readonly lists: { readonly nodes: ApiNode[]; readonly services: ApiService[] } | null;
}

/** Throws `remote_command` if the output is incomplete. */
export async function inspectHost(
  shell: HostShell,
  { lists = false, managers = [], probes = [], rules = false }: HostQuestion = {},
): Promise<InspectedHost> {
  const word = ({ host, port }: Probe): string => `${host}:${port}`;
  const agentAt = (host: string): Probe => ({ host, port: AGENT_PORT });
  const variables = {
    lists: lists ? 'node service' : '',
    managers: managers.join(' '),
    probes: [...new Set([...managers.map(agentAt), ...probes].map(word))].join(' '),
    rules: rules ? 'yes' : '',
    json: '{{json .}}',
  };
  const output = await shell(
    renderShell('bootstrap/instance.sh') + renderShell('adoption/inspect.sh', variables),
    'root',
  );
  const lines = [...output.matchAll(/^belt: (\S+) ([^\n]*)/gm)].map(
    ([, name = '', value = '']) => [name, value] as const,
  );
  const facts = new Map(lines);
  if (!facts.has('end')) throw new BeltError('remote_command', "The login did not run belt's script");
  const json = <T>(name: string, schema: v.GenericSchema<unknown, T>): T | null => {
    const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), facts.get(name));
    return parsed.success ? parsed.output : null;
  };
  const swarm = json('info', Info)?.Swarm ?? null;
  const [nodes, services] = [json('node-list', v.array(ApiNode)), json('service-list', v.array(ApiService))];
  const isClosed = (probe: Probe): boolean => lines.some(([name, value]) => name === 'closed' && value === word(probe));
  const ipv4 = (name: string): string => (isIpv4(facts.get(name) ?? '') ? (facts.get(name) as string) : '');
  const linesOf = (name: string): string[] => (facts.get(name) ?? '').split('\t').filter(Boolean);

  return {
    hostname: asHostName(facts.get('hostname') ?? ''),
    instance: facts.get('instance') ?? '',
    state: (swarm && localStateOf(swarm)) ?? (facts.has('info') ? 'unavailable' : 'absent'),
    swarm,
    engineVersion: /^[\w.+~-]{1,64}$/.exec(json('info', Info)?.ServerVersion ?? '')?.[0] ?? null,
    cluster: facts.get('cluster') || null,
    clusterName: facts.get('cluster-name') || null,
    hasRaftLog: facts.has('raft'),
    authority: `${linesOf('authority').join('\n')}\n`.trimStart(),
    isAgentRunning: facts.has('agent'),
    isBeltNode: facts.has('node'),
    usesMesh: facts.has('mesh'),
    predatesBelt: facts.has('predates'),
    blocked: managers.filter((address) => isClosed(agentAt(address))),
    source: ipv4('source'),
    outbound: ipv4('outbound'),
    addresses: (facts.get('addresses') ?? '').split(' ').filter((one) => parseAddress(one) !== null),
    closed: probes.filter(isClosed),
    firewall: parseFirewall(linesOf('firewall')),
    lacksOpenedPorts: facts.has('unopened'),
    namesAgentPort: facts.has('agent-port'),
    routes: (facts.get('routes') ?? '').split(' ').filter(Boolean),
    isRestricted: facts.has('restricted'),
    rules: { iptables: linesOf('iptables'), ip6tables: linesOf('ip6tables'), zone: linesOf('zone') },
    lists: nodes && services && { nodes, services },
  };
}

/** The host's role in belt's cluster or in Docker's swarm, whichever is higher. */
export function membershipOf({ hasRaftLog, isBeltNode, state, swarm, lists }: InspectedHost): SwarmMembership {
  const contents = lists && { nodes: lists.nodes.length, services: lists.services.map(({ Spec }) => Spec.Name) };
  // Only a manager can be locked.
  if (hasRaftLog || swarm?.ControlAvailable === true || state === 'locked') return { role: 'manager', contents };
  if (state === 'unavailable' || state === 'error' || state === 'pending') return { role: 'unknown', contents };
  return { role: isBeltNode || state === 'active' ? 'worker' : 'none', contents };
}

/** The cluster's line in `authorized_keys`. Its comment marks it as belt's. */
export const authorizedLine = (publicKey: string): string => `${publicKey} added by belt swarm adopt`;

/** Adds or removes the cluster's key. Returns whether a line was removed. */
export async function authorizeKey(shell: HostShell, publicKey: string, action: 'add' | 'remove'): Promise<boolean> {
  const script = renderShell('adoption/authorize.sh', { line: authorizedLine(publicKey), action });
  return (await shell(script, 'user')).includes('belt: removed');
}

/** A script for root that adds the cluster's key for `user`. */
export function authorizeUserScript(publicKey: string, user: string): string {
  const script = renderShell('adoption/authorize.sh', { line: authorizedLine(publicKey), action: 'add' });
  return renderShell('adoption/as-user.sh', { user, script });
}

/** From this many nodes on, overlay networks may depend on the kernel limits that belt raised. */
const LARGE_SWARM = 50;

interface Uninstall {
  readonly grants: Grants;
  /** The erasure of this host's state. */
  readonly act: IrreversibleAct;
  /** The number of nodes in the swarm. */
  readonly nodes: number;
}

/** Removes belt from one host, whose engine stays in the swarm. Throws `protected` without a grant. */
export async function uninstallAgent(shell: HostShell, { grants, act, nodes }: Uninstall): Promise<void> {
  grants.require([act]);
  await shell(renderShell('adoption/uninstall.sh', { keep_limits: nodes >= LARGE_SWARM ? 'yes' : '' }), 'root');
}
