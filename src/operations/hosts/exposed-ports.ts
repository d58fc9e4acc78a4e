/** Reads servers' own firewalls, to report ports that are open to strangers or closed to new nodes. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { formatCommand } from '../../hint.ts';
import type { Machine } from '../../machines/machine.ts';
import { GOSSIP_PORT, INVITATION_PORT } from '../../net/ports.ts';
import { mayAdmit } from '../../planning/network/firewall-rules.ts';
import { compressNames } from '../../range/compress.ts';
import type { InspectedHost } from '../../swarm/adoption/inspect-host.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { inspectAll } from './host-shells.ts';
import { serversAmong } from './host-rules.ts';
import { openingCommand } from './opening-commands.ts';

interface Server {
  readonly machine: Machine;
  readonly facts: InspectedHost;
}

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
  /** Null if no server is exposed. */
  readonly message: string | null;
  /** The servers that did not answer. */
  readonly unchecked: readonly string[];
}

/** Finds the servers among `nodes` on which Docker's unauthenticated ports may be open to the internet. */
export async function findExposure(ws: WorkspaceView, nodes: readonly Machine[]): Promise<Exposure> {
  const { dataPathPort } = networkSettings(await ws.settings()).rules;
  const ports = [`${dataPathPort}/udp`, `${GOSSIP_PORT}/tcp`, `${GOSSIP_PORT}/udp`];
  const hosts = await serversAmong(ws, nodes);
  const servers = await readFirewalls(ws, hosts);

  const answered = new Set(servers.map(({ machine }) => machine));
  const unchecked = hosts.filter((one) => !answered.has(one)).map(({ name }) => name);
  const exposed = servers.filter((one) => !one.facts.isRestricted && exposedOn(one, ports).length > 0);
  if (exposed.length === 0) return { message: null, unchecked };

  const names = compressNames(exposed.map(({ machine }) => machine.name));
  const open = ports.filter((port) => exposed.some((one) => exposedOn(one, [port]).length > 0));
  const message = `Docker's ports ${open.join(', ')} on ${names} may be open to the internet, and anyone who reaches them can send packets to your containers`;
  return { message, unchecked };
}

/** Warns of managers whose own firewall keeps invited machines from calling the controller. */
export async function warnOfClosedInvitationPort(ws: WorkspaceView, managers: readonly Machine[]): Promise<void> {
  const port = `${INVITATION_PORT}/tcp`;
  for (const { machine, facts } of await readFirewalls(ws, managers)) {
    const isAdmitted =
      mayAdmit(facts.rules, port, 'ipv4') || facts.rules.iptables.some((line) => line.includes(`${INVITATION_PORT}`));
    if (isAdmitted) continue;

    const command = formatCommand(openingCommand(machine, { firewall: facts.firewall, ports: [port] }));
    ws.tell(
      'network_refusal',
      `The firewall of ${machine.name} may block invited machines on ${port}. To open it, run: ${command}`,
    );
  }
}
