/** Forwards connections over one bastion login with the user's keys. The bastion itself is not trusted. */
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import type { Duplex } from 'node:stream';
import ssh2, { type Client as Ssh2Client } from 'ssh2';

import { BeltError, isBeltError, cmd } from '../errors.ts';
import { joinHostPort, requireHostPort } from '../net/addresses.ts';
import { type KeySources, loginMethods } from './agent-keys.ts';
import { openBridge, type Bridge } from './bridge.ts';
import type { SshPrivateKey } from './client.ts';
import { forwardThrough } from './forward.ts';
import { hostKeyAlgorithms, HostKeyCheck, type HostKeyPolicy, type HostKey } from './host-key.ts';
import { type OpenSshLogin, OpenSshWay } from './openssh-route.ts';
import { type ExecResult, runCommand } from './channel.ts';
import { setTimeout as sleep } from 'node:timers/promises';

/** One SSH login on the route to a machine. */
export interface Hop extends KeySources {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  /** OpenSSH lines. If empty, a cluster machine is trusted on first use, and any other hop is refused with a hint. */
  readonly hostKeys: readonly string[];
  /** Keys that are refused even if they are among `hostKeys`. */
  readonly revokedKeys?: readonly string[];
  /** Set where the login may involve certificates. */
  readonly openssh?: OpenSshLogin;
  /** The cluster's key, for a bastion that is one of its machines. */
  readonly ownKey: SshPrivateKey | null;
  /** Set for the destination of a login, which is trusted on first use like any machine. Receives its host key. */
  readonly onHostKey?: (key: HostKey) => void;
}

/** The timeout for one hop's TCP connection, key exchange and login, in ms. */
const HOP_MS = 15_000;
/** How long an idle login stays open for reuse, in ms. */
const IDLE_MS = 300;
/** How long a new route waits for the login, ms. */
const EARLY_LOGIN_MS = 5_000;

export class Bastion {
  readonly #hops: readonly Hop[];
  #clients: Promise<readonly Ssh2Client[]> | null = null;
  #open = 0;
  /** Replaces the built-in client where certificates are involved. */
  #openssh: OpenSshWay | null = null;
  readonly #bridges = new Map<string, Promise<Bridge>>();

  /** `hops`: the nearest first. */
  constructor(hops: readonly Hop[]) {
    this.#hops = hops;
    if (hops.some(({ openssh }) => openssh?.isRequired)) this.#openssh = OpenSshWay.ifInstalled(hops);
  }

  /** Opens a connection through the bastion. Throws `unreachable`, `ssh_auth`, `host_key_changed`. */
  readonly forward = async (host: string, port: number): Promise<Duplex> => {
    if (this.#openssh !== null) return this.#openssh.forward(host, port);
    this.#open += 1;
    try {
      const channel = await channelTo((await this.#login()).at(-1) as Ssh2Client, this.#hops.at(-1) as Hop, host, port);
      channel.once('close', () => this.#release());
      return channel;
    } catch (error) {
      this.#release();
      // The agent may hold a certificate, which the built-in client cannot offer.
      if (isBeltError(error, 'ssh_auth')) this.#openssh ??= OpenSshWay.ifInstalled(this.#hops);
      if (this.#openssh !== null) return this.#openssh.forward(host, port);
      throw error;
    }
  };

  /** Returns a local address that forwards to `host:port`. Each destination keeps one port until {@link close}. */
  async route(address: string): Promise<string> {
    const { host, port } = requireHostPort(address);
    const known = this.#bridges.get(address) ?? openBridge(() => this.forward(host, port));
    this.#bridges.set(address, known);
    await this.#logInAhead();
    return (await known).address;
  }

  /** Logs in early, because agent call timeouts are too short for a login. The later connection reports failures. */
  async #logInAhead(): Promise<void> {
    if (this.#openssh !== null) return;
    this.#open += 1;
    await Promise.race([this.#login().catch(() => undefined), sleep(EARLY_LOGIN_MS, undefined, { ref: false })]);
    this.#release();
  }

  /** Closes the local ports. The login closes automatically once it is idle. */
  close(): void {
    for (const bridge of this.#bridges.values()) void bridge.then((open) => open.close());
    this.#bridges.clear();
  }

  #release(): void {
    this.#open -= 1;
    setTimeout(() => {
      if (this.#open > 0 || this.#clients === null) return;
      void this.#clients
        .then((clients) => {
          for (const client of clients.toReversed()) client.end();
        })
        .catch(() => {});
      this.#clients = null;
    }, IDLE_MS);
  }

  #login(): Promise<readonly Ssh2Client[]> {
    if (this.#clients === null) {
      const clients = loginAll(this.#hops);
      this.#clients = clients;
      const forget = (): void => {
        if (this.#clients === clients) this.#clients = null;
      };
      clients.then((all) => {
        for (const client of all) client.once('close', forget);
      }, forget);
    }
    return this.#clients;
  }
}

/** Runs one command on the last hop, with the user's keys. Throws `unreachable`, `ssh_auth`, `host_key_changed`. */
export async function execThrough(
  hops: readonly Hop[],
  command: string,
  options: { readonly signal: AbortSignal; readonly timeoutMs: number; readonly maxOutputBytes: number },
): Promise<Pick<ExecResult, 'code' | 'stdout' | 'stderr'>> {
  const openssh = OpenSshWay.ifInstalled(hops);
  if (openssh !== null && hops.some((hop) => hop.openssh?.isRequired)) return openssh.exec(command, options);
  let clients: Ssh2Client[] = [];
  try {
    clients = await loginAll(hops);
    return await runCommand(clients.at(-1) as Ssh2Client, (hops.at(-1) as Hop).host, command, options);
  } catch (error) {
    // The agent may hold a certificate, which the built-in client cannot offer.
    if (openssh === null || !isBeltError(error, 'ssh_auth')) throw error;
    return await openssh.exec(command, options).catch(() => Promise.reject(error));
  } finally {
    for (const client of clients.toReversed()) client.end();
  }
}

async function loginAll(hops: readonly Hop[]): Promise<Ssh2Client[]> {
  const clients: Ssh2Client[] = [];
  try {
    for (const [at, hop] of hops.entries()) {
      const before = clients.at(-1);
      const socket = before === undefined ? null : await channelTo(before, hops[at - 1] as Hop, hop.host, hop.port);
      clients.push(await login(hop, socket));
    }
    return clients;
  } catch (error) {
    for (const client of clients) client.end();
    throw error;
  }
}

function policyOf({ host, port, user, hostKeys, ownKey, openssh, onHostKey }: Hop, where: string): HostKeyPolicy {
  if (hostKeys.length > 0) return { pinned: hostKeys };
  if (ownKey !== null) return 'first-sight';
  if (openssh?.isRequired === true)
    throw new BeltError(
      'host_key_changed',
      `${where} has no known host key, and checking its certificate requires ssh`,
      {
        hint: { rerun: true, text: 'Install the OpenSSH client, then rerun the command.' },
      },
    );
  if (onHostKey !== undefined) return 'first-sight';
  throw new BeltError('host_key_changed', `${where} is not in your known_hosts`, {
    hint: {
      commands: [cmd`ssh -p ${port} ${user}@${host} true`],
      text: 'Connect once with ssh to verify and save its host key.',
    },
  });
}

async function login(hop: Hop, channel: Duplex | null): Promise<Ssh2Client> {
  const where = `${hop.onHostKey === undefined ? 'Bastion' : 'Host'} ${joinHostPort(hop.host, hop.port)}`;
  const policy = policyOf(hop, where);
  const client = new ssh2.Client();
  const signal = AbortSignal.timeout(HOP_MS);
  const hostKey = new HostKeyCheck(policy, where, hop.revokedKeys);
  client.on('error', () => {});
  const ready = once(client, 'ready', { signal });
  const closed = new Promise<never>((_, reject) => client.once('close', () => reject(new Error('connection closed'))));
  closed.catch(() => {});
  const socket = channel ?? connectTcp({ host: hop.host, port: hop.port, noDelay: true });
  socket.on('error', (error) => client.emit('error', error));
  client.connect({
    sock: socket,
    username: hop.user,
    readyTimeout: HOP_MS,
    keepaliveInterval: 15_000,
    algorithms: { serverHostKey: hostKeyAlgorithms(policy) as never },
    authHandler: loginMethods(hop.user, hop, hop.ownKey) as never,
    hostVerifier: hostKey.verify,
  });
  try {
    await Promise.race([ready, closed]);
    if (hostKey.seen !== undefined) hop.onHostKey?.(hostKey.seen);
    return client;
  } catch (error) {
    ready.catch(() => {});
    client.destroy();
    socket.destroy();
    throw isBeltError(hostKey.refusal) ? hostKey.refusal : loginError(error, hop, where);
  }
}

function loginError(error: unknown, { host, port, user }: Hop, where: string): BeltError {
  const details = { cause: error, hint: cmd`ssh -p ${port} ${user}@${host} true` };
  return (error as { level?: unknown }).level === 'client-authentication'
    ? new BeltError('ssh_auth', `${where} rejected all your SSH keys for user ${user}`, details)
    : new BeltError('unreachable', `${where} is unreachable: ${(error as Error).message}`, details);
}

function channelTo(client: Ssh2Client, { host: by }: Hop, host: string, port: number): Promise<Duplex> {
  return forwardThrough(
    client,
    host,
    port,
    (reason) =>
      new BeltError('unreachable', `Bastion ${by} cannot reach ${joinHostPort(host, port)}: ${reason.message}`, {
        cause: reason,
        hint: 'Check that the machine is running and that the bastion allows forwarding (AllowTcpForwarding yes).',
      }),
  );
}
