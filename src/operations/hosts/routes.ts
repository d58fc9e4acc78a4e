/** How this computer reaches a host that is not a machine yet. */
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { homedir } from 'node:os';
import path from 'node:path';

import { BeltError } from '../../errors.ts';
import { lookUpIpv4 } from '../../ssh/lookup.ts';
import { AGENT_PORT, ENGINE_PORT } from '../../net/ports.ts';
import type { HostEntry } from '../../planning/adoption/host-entry.ts';
import { addressBehindNat } from '../../planning/network/reach.ts';
import { Bastion, type Hop } from '../../ssh/bastion.ts';
import { loginOf } from '../../ssh/user-config.ts';
import { hopsTo } from '../../workspace/access/proxy-jumps.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { InspectedHost } from '../../swarm/adoption/inspect-host.ts';
import type { OwnLogin } from './host-shells.ts';
import { loginText } from '../../net/addresses.ts';
import { dialOptions } from '../../workspace/access/routes.ts';
import { PATIENT_CONNECT } from '../../net/address-families.ts';

const PORT_MS = 3_000;

export function probePort(
  { ports }: WorkspaceView,
  host: string,
  port: number,
): Promise<'open' | 'closed' | 'filtered'> {
  if (ports.ssh !== undefined) return ports.ssh.probe(host, port);

  const socket = connect({ host, port, timeout: PORT_MS, ...PATIENT_CONNECT });
  return new Promise<'open' | 'closed' | 'filtered'>((resolve) => {
    socket.on('connect', () => resolve('open')).on('timeout', () => resolve('filtered'));
    socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'ECONNREFUSED' ? 'closed' : 'filtered'));
  }).finally(() => socket.destroy());
}

export function hopsToHost(ws: WorkspaceView, target: string): Hop[] {
  const { env } = ws.ports;
  const login = loginOf(target, env['HOME'] || homedir(), env);
  if (login === null)
    throw new BeltError(
      'usage',
      `Invalid host '${target}': expected [USER@]HOST[:PORT], with an IPv6 address in brackets`,
    );
  if (login.command === null) return hopsTo(ws, target);
  throw new BeltError(
    'config',
    `Your SSH configuration uses a ProxyCommand for ${target}, which belt does not support`,
    {
      hint: 'Use ProxyJump, or an address that this computer reaches.',
    },
  );
}

/** As {@link hopsToHost}. The host is offered the key of `generic.identity_file` first. */
export async function ownRoute(ws: WorkspaceView, target: string): Promise<Hop[]> {
  const hops = hopsToHost(ws, target);
  const given = (await ws.driverOptions('generic', await ws.settings()))['identity_file'];
  if (typeof given !== 'string') return hops;

  const home = ws.ports.env['HOME'] || homedir();
  const file = path.resolve(path.dirname(ws.home.folder), given.replace(/^~(?=\/)/, home));
  if (!existsSync(file))
    throw new BeltError('config', `generic.identity_file: ${file} does not exist`, {
      hint: 'Correct the path, or remove the key to use your SSH agent and your default keys.',
    });
  const last = hops.at(-1) as Hop;
  return hops.with(-1, { ...last, identityFiles: [file, ...last.identityFiles] });
}

/** Whether a bastion or a firewall hides the host's agent from this computer. */
export async function isHidden(ws: WorkspaceView, { hops, host: { host } }: OwnLogin): Promise<boolean> {
  if (hops.length > 1) return true;
  const ports = await Promise.all([probePort(ws, host, AGENT_PORT), probePort(ws, host, ENGINE_PORT)]);
  return ports.includes('filtered');
}

/**
 * The `ssh_proxy` that tunnels to a host through its own SSH server. It has no alias, unless only that alias leads to
 * jump hosts or certificates. A bare name would be taken for a machine's.
 */
export function tunnelTo(target: string, { host, hops }: OwnLogin): string {
  if (hops.length === 1 && host.openssh?.isRequired !== true) return loginText(host);
  return target.includes('@') ? target : `${host.user}@${target}`;
}

export async function allowsTunnel(ws: WorkspaceView, hops: readonly Hop[]): Promise<boolean> {
  // A replaced SSH port opens no tunnels.
  return ws.ports.ssh !== undefined || new Bastion(hops, dialOptions(ws)).allowsForwarding('127.0.0.1', AGENT_PORT);
}

/** Throws `refused` if the last hop forbids the tunnel that belt is about to configure. */
export async function requireTunnel(ws: WorkspaceView, hops: readonly Hop[]): Promise<void> {
  if (await allowsTunnel(ws, hops)) return;
  const { host } = hops.at(-1) as Hop;
  throw new BeltError(
    'refused',
    `This computer cannot reach ports ${ENGINE_PORT} and ${AGENT_PORT} on every node, and the SSH server on ${host} does not allow a tunnel. Nothing was changed.`,
    {
      hint: {
        rerun: true,
        text: 'Set AllowTcpForwarding yes in its sshd_config, or open these ports to this computer.',
      },
    },
  );
}

export const describeTunnel = (proxy: string): string =>
  `This computer cannot reach ports ${ENGINE_PORT} and ${AGENT_PORT} on every node, so belt will tunnel through SSH (ssh_proxy: ${proxy}).`;

/** The host as an entry of `generic.hosts`, with its own address if it is behind NAT. */
export async function entryFor(login: OwnLogin, facts: InspectedHost): Promise<HostEntry> {
  const { host: address, port, user } = login.host;
  // Only the jump host can resolve a name behind it.
  const dialed = login.hops.length === 1 && facts.outbound !== '' ? await lookUpIpv4(address) : address;
  return { address, port, user, private_address: addressBehindNat(dialed, facts), host_key: login.hostKey()?.openssh };
}
