/** Checks that servers and managers reach each other, before anything is installed on those servers. */
import { BeltError, cmd } from '../../errors.ts';
import type { Command } from '../../hint.ts';
import type { Machine } from '../../machines/machine.ts';
import { isIpv4 } from '../../net/addresses.ts';
import { isPrivate } from '../../net/cidr.ts';
import { lookUpIpv4 } from '../../ssh/lookup.ts';
import type { NamedHost } from '../../planning/adoption/host-entry.ts';
import {
  describeClosed,
  directFlows,
  type JoinFlow,
  type JoinLayout,
  joinFlows,
  nodePorts,
  plannedMachine,
} from '../../planning/network/join-ports.ts';
import { swarmPorts } from '../../planning/network/members.ts';
import { ownAddress } from '../../planning/network/reach.ts';
import {
  type HostQuestion,
  type HostShell,
  type InspectedHost,
  inspectHost,
} from '../../swarm/adoption/inspect-host.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readDockerNodes } from '../../swarm/tasks/read-workload.ts';
import { routesOf } from '../../workspace/access/routes.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { machineShell, onHosts } from './host-shells.ts';
import type { NewHost } from './new-hosts.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { SWARM_PORT } from '../../net/ports.ts';
import { requireMeshPort } from './mesh-port.ts';
import { allOf, openingCommand } from './opening-commands.ts';

export interface Managers extends Pick<JoinLayout, 'managers' | 'operators'> {
  readonly isMesh: boolean;
}

export interface PortCheck extends Omit<JoinLayout, 'peerings'> {
  /** Whether the swarm uses the mesh, or is about to. */
  readonly usesMesh: boolean;
  /** The user's logins on servers that lack the cluster's key, by machine name. */
  readonly logins?: ReadonlyMap<string, NewHost>;
}

interface Findings {
  readonly closed: readonly JoinFlow[];
  /** By machine name. */
  readonly hosts: ReadonlyMap<string, InspectedHost>;
}

/** An error lists this many pairs of machines. */
const LISTED_MAX = 10;

/** The managers that are up, as a new server must reach them. */
export async function readManagers(ws: WorkspaceView, swarm: Swarm): Promise<Managers> {
  const { network } = await swarm.cluster('cluster.status', {});
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const rows = nodes.filter((row) => row.role === 'manager' && isAgentReady(row));
  const isMesh = network.kind === 'mesh';
  const engines = isMesh || rows.every(({ dockerId }) => dockerId === null) ? [] : await readDockerNodes(swarm);

  const managers = rows.flatMap(({ name, dockerId }) => {
    const machine = swarm.machine(name);
    const advertised = engines.find(({ id }) => id === dockerId)?.address;
    if (machine === undefined) return [];
    // Docker can report 0.0.0.0 or a loopback address as a manager's own.
    const isUsable = advertised !== undefined && isIpv4(advertised) && !/^(0|127)\./.test(advertised);
    const fallback = advertised === undefined ? null : ownAddress(machine);
    return { machine, dockerAddress: isUsable ? advertised : fallback };
  });

  const { farEnd } = await routesOf(ws);
  const hasController = ws.cluster().state.hasController === true;
  const operators = managers.flatMap(({ machine: { name } }) => (hasController || name === farEnd?.name ? name : []));
  return { managers, operators, isMesh };
}

/** Makes a server try the managers' agents and SSH servers, at their addresses in their own networks. */
export function questionFor({ managers }: Managers): HostQuestion {
  const probes = managers.flatMap(({ machine }) => {
    const host = ownAddress(machine);
    return host === null ? [] : { host, port: machine.sshPort };
  });
  return { managers: probes.map(({ host }) => host), probes: probes.filter(({ host }) => isPrivate(host)) };
}

/** By the answer to {@link questionFor}. A firewall in the same network would usually admit SSH. */
export const isInOtherNetwork = ({ blocked, closed }: InspectedHost): boolean =>
  closed.some(({ host }) => blocked.includes(host));

/** The machines that entries of `generic.hosts` become. */
export async function machinesFor(ws: WorkspaceView, entries: readonly NamedHost[]): Promise<Machine[]> {
  const { network = 'default' } = await ws.driverOptions('generic', await ws.settings());
  const machines: Machine[] = [];
  for (const entry of entries) machines.push(plannedMachine(entry, await lookUpIpv4(entry.address), String(network)));
  return machines;
}

/** Lets each machine try its connections. A machine that cannot be asked is left out, and the join reports it. */
export async function findClosedPorts(ws: WorkspaceView, check: PortCheck): Promise<Findings> {
  const { peerings } = networkSettings(await ws.settings());
  const { closed, hosts } = await tryFlows(ws, joinFlows({ ...check, peerings }), check.logins);

  // belt's own rules admit a newcomer just before its join.
  const isPending = ({ to, port }: JoinFlow): boolean =>
    port === SWARM_PORT && hosts.get(to.name)?.isRestricted === true;
  return { closed: closed.filter((flow) => !isPending(flow)), hosts };
}

async function tryFlows(
  ws: WorkspaceView,
  flows: readonly JoinFlow[],
  logins?: PortCheck['logins'],
): Promise<Findings> {
  const machines = [...new Set(flows.flatMap(({ from, to }) => [from, to]))];
  const shellOf = (machine: Machine): HostShell => logins?.get(machine.name)?.login.shell ?? machineShell(ws, machine);

  const outcomes = await onHosts(ws, machines, (machine) =>
    inspectHost(shellOf(machine), { probes: flows.filter(({ from }) => from === machine) }),
  );
  const found = outcomes.filter((one) => one.ok);
  const closed = new Set(found.flatMap(({ value }) => value.closed));
  const hosts = new Map(found.map(({ name, value }) => [name, value]));
  return { closed: flows.filter((flow) => closed.has(flow)), hosts };
}

/**
 * Returns the refusal of a migration out of the mesh, or null if the servers reach Docker's ports on each other. The mesh's
 * own rules must have been lifted, and belt's rules must restrict the ports, because the advice opens them to every address.
 */
export async function findDirectRefusal(ws: WorkspaceView, servers: readonly Machine[]): Promise<BeltError | null> {
  const [hub, ...others] = servers;
  const { rules, selectors } = networkSettings(await ws.settings());
  // Only a server's agent knows which address another selector stands for.
  if (hub === undefined || (selectors.advertise ?? 'private') !== 'private') return null;

  const { closed, hosts } = await ws.during('look', 'checking the ports', null, () =>
    tryFlows(ws, directFlows(hub, others)),
  );
  if (closed.length === 0) return null;

  const ports = swarmPorts(rules.dataPathPort);
  const commands = [...new Set(closed.map(({ to }) => to))].flatMap((machine) => {
    const firewall = hosts.get(machine.name)?.firewall ?? null;
    return firewall === null ? [] : [openingCommand(machine, { firewall, ports })];
  });
  return new BeltError('refused', `${describeClosed(closed).slice(0, LISTED_MAX).join('.\n')}. No node was moved.`, {
    hint: {
      commands: allOf(commands),
      text: `Open ${ports.join(', ')} between all nodes, in their own firewalls and in your provider's. Then rerun the command.`,
    },
  });
}

/** The ports that the nodes of this check open to each other. */
export async function portsBetweenNodes(ws: WorkspaceView, { managers, usesMesh }: PortCheck): Promise<string[]> {
  const { dataPathPort } = networkSettings(await ws.settings()).rules;
  const isPlain = managers.some(({ dockerAddress }) => dockerAddress !== null);
  return nodePorts({ mesh: usesMesh, dataPathPort: isPlain ? dataPathPort : null });
}

/** Whether the manager's engine advertises `host`, although the machine's record has other addresses. */
const hasMoved = ({ managers }: PortCheck, to: Machine, host: string): boolean =>
  managers.some(({ machine }) => machine === to) && ![to.publicIpv4, to.privateIpv4].includes(host);

/** Throws `refused` with the closed ports, and the commands that open them in ufw or firewalld. */
export async function requireOpenPorts(ws: WorkspaceView, check: PortCheck): Promise<void> {
  if (check.newcomers.length === 0) return;
  const findings = await ws.during('look', 'checking the ports', null, () => findClosedPorts(ws, check));
  if (findings.closed.length === 0) return check.usesMesh ? requireMeshPortOn(ws, check) : undefined;

  const lines = describeClosed(findings.closed).slice(0, LISTED_MAX);
  const moved = findings.closed.find(({ to, host, port }) => port === SWARM_PORT && hasMoved(check, to, host));
  if (moved !== undefined)
    throw new BeltError('refused', `${lines.join('.\n')}. Nothing was changed.`, {
      machine: moved.to.name,
      hint: {
        commands: [cmd`belt doctor --fix`],
        text: `Docker on ${moved.to.name} advertises ${moved.host}, which belt does not know as its address. If that is still its address, open the port in the firewalls.`,
      },
    });

  const ports = await portsBetweenNodes(ws, check);
  throw new BeltError('refused', `${lines.join('.\n')}. Nothing was changed.`, {
    hint: {
      commands: allOf(openingCommands(check, findings, ports)),
      text: `Open ${ports.join(', ')} between all nodes, in their own firewalls and in your provider's. Then rerun the command.`,
    },
  });
}

async function requireMeshPortOn(ws: WorkspaceView, { managers, newcomers, logins }: PortCheck): Promise<void> {
  const hub = managers[0]?.machine;
  if (hub === undefined) return;

  const own = new Map([...(logins ?? [])].map(([name, { login }]) => [name, login]));
  await ws.during('look', "checking the mesh's port", null, () =>
    requireMeshPort(ws, { hub, others: newcomers, logins: own }),
  );
}

/**
 * One command for each machine that has a firewall manager and a closed port. The commands open Docker's ports to every
 * address, so belt's own rules must restrict them first.
 */
function openingCommands(check: PortCheck, { closed, hosts }: Findings, ports: readonly string[]): Command[] {
  const { logins, managers, usesMesh } = check;
  const commands = [...new Set(closed.map(({ to }) => to))].flatMap((machine) => {
    const firewall = hosts.get(machine.name)?.firewall ?? null;
    const login = logins?.get(machine.name)?.login;
    return firewall === null ? [] : [openingCommand(machine, { firewall, ports, usesMesh, login })];
  });

  const isUnrestricted = managers.some(
    ({ machine: { name }, dockerAddress }) =>
      dockerAddress !== null && logins?.has(name) !== true && hosts.get(name)?.isRestricted === false,
  );
  return commands.length > 0 && isUnrestricted ? [cmd`belt network secure`, ...commands] : commands;
}
