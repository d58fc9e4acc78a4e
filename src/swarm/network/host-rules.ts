/**
 * Reads and writes belt's rules on one server (templates/firewall). They use iptables, which Docker Swarm requires, so they
 * install no package, and they keep working without the agent.
 */
import { hash } from 'node:crypto';

import { BeltError } from '../../errors.ts';
import { readTemplate, renderShell } from '../../files/template.ts';
import { isIpv4 } from '../../net/addresses.ts';
import { DOCKER_BRIDGE } from '../../net/routes.ts';
import type { HostShell } from '../adoption/inspect-host.ts';

export interface HostRules {
  /** Such as `7946/udp`. */
  readonly ports: readonly string[];
  /** The addresses and networks that may reach the ports. */
  readonly members: readonly string[];
}

export interface InstalledRules {
  readonly isInstalled: boolean;
  /** Null unless the rules are loaded. */
  readonly digest: string | null;
  /** Empty unless they were requested. */
  readonly members: readonly string[];
  /** The server's own addresses. Its packets to other nodes may come from any of them. */
  readonly addresses: readonly string[];
}

/** The most addresses that one server can add to the rules of the others. */
const ADDRESSES_MAX = 64;

export function digestOf({ ports, members }: HostRules): string {
  return hash('sha256', `${ports.join('\n')}\n${members.join('\n')}\n${readTemplate('firewall/apply.sh')}`);
}

/** Throws `remote_command` if the output is incomplete. */
export async function readRules(shell: HostShell, { withMembers = false } = {}): Promise<InstalledRules> {
  const output = await shell(renderShell('firewall/read.sh', { with_members: withMembers ? 'yes' : '' }), 'root');
  const facts = new Map([...output.matchAll(/^belt: (\S+) ([^\n]*)/gm)].map(([, name, value = '']) => [name, value]));
  if (!facts.has('end')) throw new BeltError('remote_command', "The login did not run belt's script");

  const wordsOf = (name: string): string[] => (facts.get(name) ?? '').split(' ').filter(Boolean);
  const addresses = wordsOf('interfaces').flatMap((word) => {
    const [name = '', address = ''] = word.split('=');
    return DOCKER_BRIDGE.test(name) || name === 'belt0' || !isIpv4(address) ? [] : address;
  });
  return {
    isInstalled: facts.has('installed'),
    digest: facts.get('digest') ?? null,
    members: wordsOf('members'),
    addresses: addresses.slice(0, ADDRESSES_MAX),
  };
}

export async function writeRules(shell: HostShell, { ports, members }: HostRules): Promise<void> {
  const variables = {
    ports: ports.join(' '),
    members: members.join(' '),
    program: readTemplate('firewall/apply.sh'),
    unit: readTemplate('firewall/belt-firewall.service'),
  };
  await shell(renderShell('firewall/write.sh', variables), 'root');
}
