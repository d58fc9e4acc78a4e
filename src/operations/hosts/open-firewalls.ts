/** Reads the firewalls that block belt's or Docker's ports, and builds the commands that open them. */
import { type Command, cmd } from '../../hint.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import type { Machine } from '../../machines/machine.ts';
import { AGENT_PORT, ENGINE_PORT, MESH_PORT } from '../../net/ports.ts';
import { privateNetwork } from '../../planning/network/host-ports.ts';
import { compressNames } from '../../range/compress.ts';
import type { InspectedHost } from '../../swarm/adoption/inspect-host.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { inspectAll } from './host-shells.ts';
import { allOf, openingCommand } from './opening-commands.ts';
import { swarmPorts } from '../../planning/network/members.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';

export interface ClosedPorts {
  readonly machine: Machine;
  /** Such as `7946/udp`. */
  readonly ports: readonly string[];
  /** Whether the firewall blocks traffic that arrives through the mesh. */
  readonly blocksMesh: boolean;
}

/** The firewalls of this many machines are read. */
const READ_MAX = 10;
const READ_MS = 15_000;
/** These require a certificate or a key, so they may admit any source. */
const AUTHENTICATED = [`${ENGINE_PORT}/tcp`, `${AGENT_PORT}/tcp`, `${MESH_PORT}/udp`];

const areDockers = (ports: readonly string[]): boolean => ports.some((port) => !AUTHENTICATED.includes(port));

/** Whether a bootstrap opens the ports. It leaves the owner's rules for single ports alone. */
const opensItself = (machine: Machine, host: InspectedHost | null): boolean =>
  !usesOwnServers(machine.driver) && host?.lacksOpenedPorts === true;

function commandFor({ machine, ports, blocksMesh }: ClosedPorts, host: InspectedHost | null): Command {
  // A closed port hides the ones behind it from the probes, so the command opens all that a node on the mesh requires.
  if (usesOwnServers(machine.driver) && host?.usesMesh === true && host.firewall !== null) {
    const all = new Set([...AUTHENTICATED, ...ports]);
    return openingCommand(machine, { firewall: host.firewall, ports: [...all], usesMesh: true });
  }

  // An own server has belt's rules, which admit only the nodes.
  const isScoped = !usesOwnServers(machine.driver) && areDockers(ports);
  const [source] = isScoped ? privateNetwork({ machine, routes: host?.routes ?? [] }) : [];
  return openingCommand(machine, { firewall: host?.firewall ?? null, ports, usesMesh: blocksMesh, source });
}

/** `hosts` are in the order of `closed`, and null for a machine that did not answer. Pure. */
export function remediesFor(closed: readonly ClosedPorts[], hosts: readonly (InspectedHost | null)[]): Command[] {
  const commands: Command[] = [];
  // The commands open Docker's ports on own servers to every address, so belt's rules must be there, and up to date.
  const servers = closed.flatMap(({ machine, ports }, at) =>
    usesOwnServers(machine.driver) && areDockers(ports) ? [hosts[at]] : [],
  );
  if (servers.some((host) => host?.isRestricted !== true)) commands.push(cmd`belt network secure`);
  else if (servers.length > 0) commands.push(cmd`belt network apply`);

  const bootstrapped = closed.filter(({ machine }, at) => opensItself(machine, hosts[at] ?? null));
  if (bootstrapped.length > 0)
    commands.push(cmd`belt bootstrap ${compressNames(bootstrapped.map(({ machine }) => machine.name))}`);

  for (const [at, one] of closed.entries())
    if (!bootstrapped.includes(one)) commands.push(commandFor(one, hosts[at] ?? null));
  return commands;
}

/** Returns a function that gives the commands for any part of `closed`. */
export async function readRemedies(
  ws: WorkspaceView,
  closed: readonly ClosedPorts[],
): Promise<(some: readonly ClosedPorts[]) => Command[]> {
  const machines = [...new Map(closed.map(({ machine }) => [machine.name, machine])).values()].slice(0, READ_MAX);
  const outcomes = await inspectAll(ws, machines, READ_MS);
  const hosts = new Map(outcomes.map((one) => [one.name, one.ok ? one.value : null]));

  return (some) => {
    const known = some.filter(({ machine }) => hosts.has(machine.name));
    return remediesFor(
      known,
      known.map(({ machine }) => hosts.get(machine.name) ?? null),
    );
  };
}

/** The command that opens all of Docker's ports on those of `machines` that have a firewall. Empty if none has one. */
export async function openSwarmPortsCommand(ws: WorkspaceView, machines: readonly Machine[]): Promise<Command[]> {
  const ports = swarmPorts(networkSettings(await ws.settings()).rules.dataPathPort);
  const outcomes = await inspectAll(ws, machines.slice(0, READ_MAX), READ_MS);
  const found = outcomes.flatMap((one, at) =>
    one.ok && one.value.firewall !== null ? { machine: machines[at] as Machine, host: one.value } : [],
  );

  const closed = found.map(({ machine }) => ({ machine, ports, blocksMesh: false }));
  const hosts = found.map(({ host }) => host);
  return allOf(remediesFor(closed, hosts));
}
