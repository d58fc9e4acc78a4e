/** Logs in to one host with the user's own keys, directly or through earlier hops. */
import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import ssh2 from 'ssh2';

import { BeltError, cmd, isBeltError, SILENT_BASTION } from '../errors.ts';
import { joinHostPort } from '../net/addresses.ts';
import { type KeySources, loginMethods } from './agent-keys.ts';
import { establishedLogin, type SshPrivateKey } from './client.ts';
import { busyError, systemReason } from './connect-error.ts';
import { type DialOptions, dialSsh } from './dial.ts';
import { type HostKey, HostKeyCheck, type HostKeyPolicy, hostKeyAlgorithms, isPinned } from './host-key.ts';
import { LoginRecord } from './login-record.ts';
import type { Login } from './logins.ts';
import { isBusyLine } from './opening.ts';
import { LOGIN_MS } from './shared-connection.ts';
import type { UserLogin } from './user-config.ts';

/** One SSH login on the route to a machine. */
export interface Hop extends KeySources, Pick<UserLogin, 'host' | 'port' | 'user' | 'revokedKeys' | 'openssh'> {
  /** OpenSSH lines. If empty, a cluster machine is trusted on first use, and any other hop is refused with a hint. */
  readonly hostKeys: readonly string[];
  /** The cluster's key, for a bastion that is one of its machines. It is offered first. */
  readonly ownKey: SshPrivateKey | null;
  /** The name of the cluster's machine that this hop is, for messages. */
  readonly machine?: string | undefined;
  /** Set for the destination of a login, which is trusted on first use like any machine. Receives its host key. */
  readonly onHostKey?: (key: HostKey) => void;
}

const userKeys = ({ agent, identityFiles, identitiesOnly }: KeySources): string =>
  JSON.stringify([agent, identityFiles, identitiesOnly]);

export function describeHop({ host, port, machine, onHostKey }: Hop): string {
  const endpoint = joinHostPort(host, port);
  if (machine !== undefined) return `${machine} (${endpoint})`;
  return `${onHostKey === undefined ? 'Bastion' : 'Host'} ${endpoint}`;
}

/** Whether an open login is one that this hop could have made. */
export function fitsHop(hop: Hop, { credential, hostKey }: Login): boolean {
  if (credential !== userKeys(hop) && credential !== hop.ownKey?.publicKey) return false;
  if (hop.revokedKeys?.includes(hostKey.openssh)) return false;
  return hop.hostKeys.length > 0 ? isPinned(hop.hostKeys, hostKey) : hop.ownKey !== null || hop.onHostKey !== undefined;
}

/** Throws `host_key_changed` if the hop's host key cannot be verified. */
export function policyOf(hop: Hop): HostKeyPolicy {
  const { host, port, user, hostKeys, ownKey, openssh, onHostKey } = hop;
  if (hostKeys.length > 0) return { pinned: hostKeys };
  if (ownKey !== null) return 'first-sight';
  if (openssh?.isRequired === true)
    throw new BeltError(
      'host_key_changed',
      `${describeHop(hop)} has no known host key, and checking its certificate requires ssh`,
      { hint: { rerun: true, text: 'Install the OpenSSH client, then rerun the command.' } },
    );
  if (onHostKey !== undefined) return 'first-sight';
  throw new BeltError('host_key_changed', `${describeHop(hop)} is not in your known_hosts`, {
    hint: {
      commands: [cmd`ssh -p ${port} ${user}@${host} true`],
      text: 'Connect once with ssh to verify and save its host key.',
    },
  });
}

/** Opens the TCP connection to the first hop. Throws `unreachable`. */
export async function dialHop(hop: Hop, options: DialOptions): Promise<Duplex> {
  try {
    return await dialSsh(hop.host, hop.port, options);
  } catch (error) {
    options.signal?.throwIfAborted();
    const isSilent = ['ETIMEDOUT', 'EHOSTUNREACH'].includes((error as NodeJS.ErrnoException).code ?? '');
    throw unreachable(hop, systemReason(error), { cause: error, reason: isSilent ? SILENT_BASTION : undefined });
  }
}

/** Authenticates over `socket`. Throws `unreachable`, `ssh_auth`, `host_key_changed`. */
export async function logInToHop(hop: Hop, policy: HostKeyPolicy, socket: Duplex): Promise<Login> {
  const client = new ssh2.Client();
  const signal = AbortSignal.timeout(LOGIN_MS);
  const hostKey = new HostKeyCheck(policy, describeHop(hop), hop.revokedKeys);
  client.on('error', () => {});
  const ready = once(client, 'ready', { signal });
  const closed = new Promise<never>((_, reject) => client.once('close', () => reject(new Error('connection closed'))));
  closed.catch(() => {});

  const methods = loginMethods(hop.user, hop, hop.ownKey);
  let offered = 0;
  const record = new LoginRecord();
  record.listenTo(socket, client);
  socket.on('error', (error) => client.emit('error', error));
  client.connect({
    sock: socket,
    username: hop.user,
    readyTimeout: 0,
    keepaliveInterval: 15_000,
    algorithms: { serverHostKey: hostKeyAlgorithms(policy) as never },
    authHandler: (() => methods[offered++] ?? false) as never,
    hostVerifier: hostKey.verify,
  });

  try {
    await Promise.race([ready, closed]);
    record.done(socket);
  } catch (error) {
    ready.catch(() => {});
    client.destroy();
    socket.destroy();
    if (isBeltError(hostKey.refusal)) throw hostKey.refusal;
    if (signal.aborted)
      throw unreachable(hop, `the login timed out after ${LOGIN_MS / 1000}s`, { reason: 'ETIMEDOUT' });

    const lines = record.seen()?.opening.lines ?? [];
    if (lines.some(isBusyLine)) throw busyError(joinHostPort(hop.host, hop.port), lines, { cause: error });
    throw loginError(error, hop);
  }

  const credential = hop.ownKey !== null && offered === 1 ? hop.ownKey.publicKey : userKeys(hop);
  return establishedLogin(client, socket, { hostKey: hostKey.seen as HostKey, credential });
}

const tryByHand = ({ host, port, user }: Hop) => cmd`ssh -p ${port} ${user}@${host} true`;

function unreachable(hop: Hop, why: string, details: { cause?: unknown; reason?: string | undefined }): BeltError {
  return new BeltError('unreachable', `${describeHop(hop)} is unreachable: ${why}`, {
    ...details,
    hint: tryByHand(hop),
  });
}

function loginError(error: unknown, hop: Hop): BeltError {
  if ((error as { level?: unknown }).level !== 'client-authentication')
    return unreachable(hop, systemReason(error), { cause: error });
  return new BeltError('ssh_auth', `${describeHop(hop)} rejected all your SSH keys for user ${hop.user}`, {
    cause: error,
    hint: tryByHand(hop),
  });
}
