/** The commands that open ports in a server's own firewall. They name no node, so they stay right when the nodes change. */
import { type Command, cmd } from '../../hint.ts';
import type { Machine } from '../../machines/machine.ts';
import { asUser, type HostFirewall, openPortsCommand } from '../../net/host-firewall.ts';
import type { OwnLogin } from './host-shells.ts';

interface Opening {
  readonly firewall: HostFirewall;
  readonly ports: readonly string[];
  /** Also admit Docker's traffic from the mesh's interface. */
  readonly usesMesh?: boolean;
  /** The network that may reach the ports. Default: any address. */
  readonly source?: string | undefined;
  readonly login?: OwnLogin | undefined;
}

/** An error lists the commands for this many servers. */
const LISTED_MAX = 10;

/** The command that runs `commands` as root on a server. `login` is the user's, if the server lacks the cluster's key. */
export function commandOn({ name, sshUser }: Machine, commands: readonly string[], login?: OwnLogin): Command {
  const script = asUser(sshUser, commands);
  if (login === undefined) return cmd`belt exec ${name} -- ${script}`;

  const { port, user, host } = login.host;
  return cmd`ssh -p ${port} ${user}@${host} ${script}`;
}

export function openingCommand(machine: Machine, { firewall, ports, usesMesh, source, login }: Opening): Command {
  const script = openPortsCommand(firewall, ports, { trustedInterface: usesMesh ? 'belt0' : undefined, source });
  return commandOn(machine, script.split(' && '), login);
}

/** Joins commands into one, for a hint. Empty if there are none. */
export function allOf(commands: readonly Command[]): Command[] {
  const [first, ...more] = commands.slice(0, LISTED_MAX);
  return first === undefined ? [] : [more.reduce((all, next) => cmd`${all} && ${next}`, first)];
}
