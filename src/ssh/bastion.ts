/** Forwards connections over one bastion login with the user's keys. The bastion itself is not trusted. */
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';

import { BeltError, CONNECT_FAILURE, failureIn, isBeltError, SILENT_BASTION } from '../errors.ts';
import { joinHostPort } from '../net/addresses.ts';
import { whileBusy } from './busy.ts';
import { type ExecResult, runCommand } from './channel.ts';
import type { DialOptions } from './dial.ts';
import { forwardThrough } from './forward.ts';
import { describeHop, dialHop, fitsHop, type Hop, logInToHop, policyOf } from './hop.ts';
import { acquireLogin, type Login, type SharedLogin } from './logins.ts';
import { OpenSshWay } from './openssh-route.ts';
import { isHardwareKey } from './user-config.ts';

export type { Hop };

/** How long a bastion may take to connect to an address behind it, ms. A slower login extends this. */
const FORWARD_MS = 3_000;
/**
 * The steps of a command each ask again. For this long they get the last failure, ms. Another attempt would wait again,
 * or count against the server's rate limit.
 */
const MEMORY_MS = { timeout: 8_000, hostKey: 30_000 } as const;

/** By route and expected host keys. */
const recentFailures = new Map<string, BeltError>();
const loginTimes = new WeakMap<Login['client'], number>();

/** Identifies a login by its users and endpoints. */
export const routeKey = (hops: readonly Pick<Hop, 'user' | 'host' | 'port'>[]): string =>
  hops.map(({ user, host, port }) => `${user}@${joinHostPort(host, port)}`).join(' ');

export class Bastion {
  /** The nearest first. */
  readonly hops: readonly Hop[];
  readonly #options: DialOptions;
  #opening: Promise<SharedLogin> | null = null;
  /** Replaces the built-in client where certificates are involved. */
  #openssh: OpenSshWay | null = null;

  constructor(hops: readonly Hop[], options: DialOptions = {}) {
    this.hops = hops;
    this.#options = options;
    if (hops.some(({ openssh }) => openssh?.isRequired)) this.#openssh = OpenSshWay.ifInstalled(hops);
  }

  /** Waits for the login. Concurrent callers share one attempt. Throws `unreachable`, `ssh_auth`, `host_key_changed`. */
  async logIn(): Promise<void> {
    if (this.#openssh !== null) return this.#openssh.logIn();

    this.#opening ??= logInThrough(this.hops, { ...this.#options, isUnchecked: true }).finally(() => {
      this.#opening = null;
    });
    try {
      (await this.#opening).release();
    } catch (error) {
      // The agent may hold a certificate, which the built-in client cannot offer.
      if (isBeltError(error, 'ssh_auth')) this.#openssh ??= OpenSshWay.ifInstalled(this.hops);
      if (this.#openssh === null) throw error;
      await this.#openssh.logIn();
    }
  }

  /** Whether the server permits connections to this address, even if nothing listens. Throws as {@link logIn} does. */
  async allowsForwarding(host: string, port: number): Promise<boolean> {
    await this.logIn();
    if (this.#openssh !== null) return this.#openssh.allowsForwarding(host, port);

    const result = await this.forward(host, port).catch(failureIn);
    if (isBeltError(result)) return result.reason !== CONNECT_FAILURE.notForwarded;
    result.resume().destroy();
    return true;
  }

  /** Opens a connection through the bastion. Throws as {@link logIn} does. */
  readonly forward = async (host: string, port: number): Promise<Duplex> => {
    await this.logIn();
    if (this.#openssh !== null) return this.#openssh.forward(host, port);

    const last = this.hops.at(-1) as Hop;
    const login = await logInThrough(this.hops, { ...this.#options, isUnchecked: true });
    return channelThrough(login, last, host, port).catch(async (error: unknown) => {
      if (login.isOpen()) throw error;
      // The bastion has rebooted, or a router has forgotten the idle connection.
      return channelThrough(await logInThrough(this.hops, this.#options), last, host, port);
    });
  };
}

interface ExecOptions extends DialOptions {
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
  readonly maxOutputBytes: number;
}

function unofferedKeys(hops: readonly Hop[], why: string): BeltError {
  const hop = hops.at(-1) as Hop;
  return new BeltError(
    'ssh_auth',
    `${describeHop(hop)} accepted no ordinary SSH key for user ${hop.user}. Hardware keys and certificates require ssh, which ${why}`,
  );
}

/** Runs one command on the last hop, with the user's keys. Throws `unreachable`, `ssh_auth`, `host_key_changed`. */
export async function execThrough(
  hops: readonly Hop[],
  command: string,
  options: ExecOptions,
): Promise<Pick<ExecResult, 'code' | 'stdout' | 'stderr'>> {
  const openssh = OpenSshWay.ifInstalled(hops);
  if (openssh !== null && hops.some((hop) => hop.openssh?.isRequired)) return openssh.exec(command, options);

  let login: SharedLogin | undefined;
  try {
    login = await logInThrough(hops, options);
    return await runCommand(login.client, (hops.at(-1) as Hop).host, command, options);
  } catch (error) {
    // The built-in client cannot offer a hardware key, or a certificate in the agent.
    if (!isBeltError(error, 'ssh_auth')) throw error;
    if (openssh === null)
      throw hops.some((hop) => hop.identityFiles.some(isHardwareKey)) ? unofferedKeys(hops, 'is not installed') : error;

    return await openssh.exec(command, options).catch((failure: unknown) => {
      const { code, message } = failureIn(failure);
      if (code === 'host_key_changed') throw unofferedKeys(hops, 'did not find the host in your known_hosts');
      const isKeyUsed = hops.some((hop) => hop.identityFiles.some(isHardwareKey));
      throw code === 'ssh_auth' && !isKeyUsed ? error : unofferedKeys(hops, `failed too (${message})`);
    });
  } finally {
    login?.release();
  }
}

/** Returns a login on the last hop, which the caller releases. */
async function logInThrough(
  hops: readonly Hop[],
  options: DialOptions & { readonly isUnchecked?: boolean },
): Promise<SharedLogin> {
  const hop = hops.at(-1) as Hop;
  const route = routeKey(hops);
  const open = (): Promise<Login> => whileBusy(() => openLogin(hops, options), options.signal);
  const login = await acquireLogin({
    route,
    endpoint: joinHostPort(hop.host, hop.port),
    skipsCheck: () => options.isUnchecked === true,
    accepts: (other) => fitsHop(hop, other),
    open: () => rememberingFailures(JSON.stringify(hops.map(expectationOf)), open),
  });
  hop.onHostKey?.(login.hostKey);
  return login;
}

const expectationOf = (hop: Hop): unknown[] => [
  routeKey([hop]),
  hop.hostKeys,
  hop.revokedKeys,
  hop.ownKey === null,
  hop.onHostKey === undefined,
];

async function openLogin(hops: readonly Hop[], options: DialOptions): Promise<Login> {
  const hop = hops.at(-1) as Hop;
  const jumps = hops.slice(0, -1);
  const previous = jumps.at(-1);
  const policy = policyOf(hop);
  const socket =
    previous === undefined
      ? await dialHop(hop, options)
      : await channelThrough(await logInThrough(jumps, options), previous, hop.host, hop.port);

  const startedAt = performance.now();
  const login = await logInToHop(hop, policy, socket);
  loginTimes.set(login.client, performance.now() - startedAt);
  return login;
}

async function rememberingFailures(key: string, open: () => Promise<Login>): Promise<Login> {
  const recent = recentFailures.get(key);
  if (recent !== undefined) throw recent;

  try {
    // A short loss of packets must not count as a server that is off.
    return await open().catch((error: unknown) =>
      isBeltError(error) && error.reason === SILENT_BASTION ? open() : Promise.reject(error),
    );
  } catch (error) {
    if (!isBeltError(error)) throw error;
    const isTimeout = error.reason === SILENT_BASTION || error.reason === 'ETIMEDOUT';
    if (!isTimeout && error.code !== 'host_key_changed') throw error;

    recentFailures.set(key, error);
    setTimeout(() => recentFailures.delete(key), isTimeout ? MEMORY_MS.timeout : MEMORY_MS.hostKey).unref();
    throw error;
  }
}

/** Reads a channel's open failure (RFC 4254, 5.1). On the server's own loopback address, only a closed port can fail. */
function reasonOf({ reason }: Error & { readonly reason?: unknown }, host: string): string | undefined {
  if (reason === 1) return CONNECT_FAILURE.notForwarded;
  return reason === 2 && host === '127.0.0.1' ? CONNECT_FAILURE.refused : undefined;
}

/**
 * Whether the server responds, after it has had time to act on earlier requests. Behind an upload or after a stall,
 * sshd reads a forwarding request together with the first check, and answers the check while it is still connecting.
 */
async function respondsAfterCatchingUp(login: SharedLogin): Promise<boolean> {
  const askedAt = performance.now();
  if (!(await login.verify())) return false;

  await sleep(Math.min(FORWARD_MS, performance.now() - askedAt), undefined, { ref: false });
  return login.isOpen() && login.verify();
}

/** Opens a forwarded connection, and releases `login` when that closes or fails. */
async function channelThrough(login: SharedLogin, by: Hop, host: string, port: number): Promise<Duplex> {
  const failure = (why: string, cause?: Error): BeltError =>
    new BeltError('unreachable', `${describeHop(by)} cannot reach ${joinHostPort(host, port)}: ${why}`, {
      cause,
      reason: cause && reasonOf(cause, host),
      hint: 'Check that the machine is running and that the SSH server allows forwarding (AllowTcpForwarding yes).',
    });
  const opening = forwardThrough(login.client, host, port, (cause) => failure(cause.message, cause));

  // sshd would wait minutes for an address that drops packets. A busy sshd is slow to answer anything, so the verdict
  // comes only after it has answered a later request.
  const waitMs = Math.max(FORWARD_MS, loginTimes.get(login.client) ?? 0);
  const late = Promise.withResolvers<never>();
  const giveUp = async (): Promise<void> => {
    const responds = await respondsAfterCatchingUp(login);
    late.reject(failure(responds ? 'timed out' : 'the SSH server stopped responding'));
  };
  const timer = setTimeout(() => void giveUp(), waitMs);

  try {
    const channel = await Promise.race([opening, late.promise]);
    return channel.once('close', login.release);
  } catch (error) {
    opening.then((channel) => channel.destroy()).catch(() => {});
    login.release();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}
