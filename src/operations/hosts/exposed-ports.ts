/** Reads servers' own firewalls, to report ports that are open to strangers or closed to new nodes. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { type Command, cmd, formatCommand } from '../../hint.ts';
import type { Machine } from '../../machines/machine.ts';
import { asUser, openPortsCommand, restrictCommands } from '../../net/host-firewall.ts';
import { GOSSIP_PORT, INVITATION_PORT } from '../../net/ports.ts';
import { mayAdmit } from '../../planning/network/firewall-rules.ts';
import { ownAddress } from '../../planning/network/reach.ts';
import { compressNames } from '../../range/compress.ts';
import type { InspectedHost } from '../../swarm/adoption/inspect-host.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { inspectAll } from './host-shells.ts';

interface Server {
  readonly machine: Machine;
  readonly facts: InspectedHost;
}

/** A printed command admits at most this many nodes one by one. */
const PEERS_MAX = 20;

/** belt manages the firewall of other machines. A server that does not answer is left out. */
async function readFirewalls(ws: WorkspaceView, machines: readonly Machine[]): Promise<Server[]> {
  const hosts = machines.filter(({ driver }) => usesOwnServers(driver));
  const outcomes = await inspectAll(ws, hosts, undefined, { rules: true });
  return outcomes.flatMap((one, at) => (one.ok ? { machine: hosts[at] as Machine, facts: one.value } : []));
}

/** The ports of `ports` that the server's firewall may admit on a public address. */
function exposedOn({ machine, facts }: Server, ports: readonly string[]): string[] {
  const hasIpv4 = machine.publicIpv4 !== null;
  // Global unicast addresses begin with 2 or 3.
  const hasIpv6 = facts.addresses.some((one) => /^[23][\da-f]{3}:/.test(one));
  return ports.filter(
    (port) => (hasIpv4 && mayAdmit(facts.rules, port, 'ipv4')) || (hasIpv6 && mayAdmit(facts.rules, port, 'ipv6')),
  );
}

export interface Exposure {
  readonly range: string;
  readonly message: string;
  /** Closes the ports. */
  readonly command: Command;
}

/**
 * Returns each group of servers on which Docker's unauthenticated ports may be open to the internet.
 * `peers` are the addresses of the swarm's nodes, including those that belt does not manage.
 */
export async function findExposures(ws: WorkspaceView, peers: readonly string[]): Promise<Exposure[]> {
  const { dataPathPort } = networkSettings(await ws.settings()).rules;
  const ports = [`${dataPathPort}/udp`, `${GOSSIP_PORT}/tcp`, `${GOSSIP_PORT}/udp`];
  const machines = Object.values(ws.cluster().state.machines);
  const servers = await readFirewalls(ws, machines);

  const advertised = servers.map(({ machine, facts }) => facts.swarm?.NodeAddr || ownAddress(machine) || '');
  const nodes = [...new Set([...peers, ...advertised])].filter(
    (one) => /^[\da-f.:]+$/.test(one) && !/^(0|127)\./.test(one),
  );
  const exposed = servers.filter((one) => exposedOn(one, ports).length > 0);
  const groups = Map.groupBy(exposed, ({ machine, facts }) => `${facts.firewall} ${machine.sshUser === 'root'}`);
  return [...groups.values()].map((group) => describeExposure(group, ports, nodes.length > 1 ? nodes : []));
}

function describeExposure(group: readonly Server[], ports: readonly string[], nodes: readonly string[]): Exposure {
  const { machine, facts } = group[0] as Server;
  const names = compressNames(group.map((one) => one.machine.name));
  const open = ports.filter((port) => group.some((one) => exposedOn(one, [port]).length > 0));
  const sources = nodes.length > PEERS_MAX ? ['NODE_SUBNET'] : nodes;
  const rules = restrictCommands(facts.firewall, ports, sources);

  const command = cmd`belt exec ${names} -- ${asUser(machine.sshUser, rules)}`;
  const lasting = facts.firewall === null ? ' (iptables forgets these rules at the next reboot)' : '';
  const message =
    `Docker's ports ${open.join(', ')} on ${names} may be open to the internet, and anyone who reaches them can send packets to your containers. ` +
    `Unless your provider's firewall blocks them, close them${lasting}`;
  return { range: names, message, command };
}

/** Warns of managers whose own firewall keeps invited machines from calling the controller. */
export async function warnOfClosedInvitationPort(ws: WorkspaceView, managers: readonly Machine[]): Promise<void> {
  const port = `${INVITATION_PORT}/tcp`;
  for (const { machine, facts } of await readFirewalls(ws, managers)) {
    const isAdmitted =
      mayAdmit(facts.rules, port, 'ipv4') || facts.rules.iptables.some((line) => line.includes(`${INVITATION_PORT}`));
    if (isAdmitted) continue;

    const script = asUser(machine.sshUser, openPortsCommand(facts.firewall, [port]).split(' && '));
    const command = formatCommand(cmd`belt exec ${machine.name} -- ${script}`);
    ws.tell(
      'network_refusal',
      `The firewall of ${machine.name} may block invited machines on ${port}. To open it, run: ${command}`,
    );
  }
}
