/**
 * SSH connections to machines. One connection is cheap (about 2.5 ms of CPU with the key exchange), and only
 * `shared-connection.ts` keeps any. Nagle is off (with it on, each round trip costs 40 ms), curve25519,
 * ed25519 and aes128-gcm are preferred, only public keys are offered, and nothing is forwarded but what belt itself
 * asks for.
 */
import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import ssh2, { type Algorithms, type Client as Ssh2Client, type ParsedKey } from 'ssh2';
import { BeltError, isBeltError } from '../errors.ts';
import { joinHostPort } from '../net/addresses.ts';
import { forwardThrough } from './forward.ts';
import { connectError } from './connect-error.ts';
import { batchWrites } from './batch-writes.ts';
import {
  openChannel,
  runCommand,
  type ExecOptions,
  type ExecResult,
  type SshStream,
  type StreamOptions,
} from './channel.ts';
import { LoginRecord } from './login-record.ts';
import type { Login } from './logins.ts';
import { ALGORITHMS } from './algorithms.ts';
import { hostKeyAlgorithms, HostKeyCheck, hostKeyOf, type HostKey, type HostKeyPolicy } from './host-key.ts';
import { dialSsh } from './dial.ts';

export interface SshConnectOptions {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  /**
   * Private key text (OpenSSH or PEM, not encrypted), or one that {@link loadPrivateKey} read once for many
   * connections.
   */
  readonly privateKey: string | SshPrivateKey;
  /** Where that key lies, so that a refusal can say how it is let in. */
  readonly keyFile?: string | undefined;
  readonly hostKey: HostKeyPolicy;
  /** The machine's name, for messages. Default: the host. */
  readonly machine?: string | undefined;
  /** For TCP, key exchange and authentication together, milliseconds. Default 10,000. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Opens the connection where the machine is not reached directly. */
  readonly via?: ((host: string, port: number) => Promise<Duplex>) | undefined;
  /** Never reuses an open login, which keeps working after the server has stopped accepting its key. */
  readonly forceLogin?: boolean | undefined;
  /** The login is opened for a later caller, which then skips the round trip that checks it. */
  readonly isAhead?: boolean;
}

/** A private key that has been read. Opaque outside src/ssh. */
export interface SshPrivateKey {
  readonly parsed: ParsedKey;
  /** `ssh-ed25519 AAAA…`: the line that lets it in. */
  readonly publicKey: string;
}

/** An open, authenticated connection. */
export interface SshConnection extends AsyncDisposable {
  /** The key the machine showed: to be pinned when it was met at first sight. */
  readonly hostKey: HostKey;
  readonly machine: string;
  /** Runs one command and collects what it says. A non-zero exit code is a result, not an error. */
  exec(command: string, options?: ExecOptions): Promise<ExecResult>;
  /**
   * Starts a command for a conversation, or a login shell when `command` is null. The caller reads stdout and stderr.
   */
  stream(command: string | null, options?: StreamOptions): Promise<SshStream>;
  /** A connection from the machine to an address that it reaches. Throws `unreachable`. */
  forward(host: string, port: number): Promise<Duplex>;
  /** Tells a shared login that the server has generated this host key over it. Who pins that key may use the login. */
  noteNewHostKey?(openssh: string): void;
  /** Resolves when the connection is gone, on whichever side. Never rejects. */
  readonly closed: Promise<void>;
  /** Ends the connection; running commands of it fail with `unreachable`. */
  close(): Promise<void>;
}

/** How long a closing connection waits for the other side, milliseconds. */
const GOODBYE_MS = 1_000;

/**
 * Reads a private key once, so that thousands of connections need not. Throws `config` for what is no unencrypted
 * private key.
 */
export function loadPrivateKey(text: string, source = 'The SSH key'): SshPrivateKey {
  const parsed = ssh2.utils.parseKey(text);
  const key = Array.isArray(parsed) ? parsed[0] : parsed;
  if (key === undefined || key instanceof Error || !key.isPrivateKey()) {
    const why =
      key instanceof Error && /encrypted/i.test(key.message)
        ? 'is encrypted, and belt cannot prompt for its passphrase'
        : 'is not a private key';
    throw new BeltError('config', `${source} ${why}`, {
      hint: 'Use an OpenSSH or PEM private key without a passphrase.',
    });
  }
  const blob = key.getPublicSSH();
  return { parsed: key, publicKey: hostKeyOf(blob).openssh };
}

/**
 * Opens a connection. Throws `unreachable` (refused, no route, timed out, closed in the handshake), `ssh_auth` (the key
 * is not let in; retryable where a machine that boots might say the same), `ssh_protocol` (no SSH server, or no
 * algorithm in common), `host_key_changed`, `config` (the key file) or `interrupted`.
 */
export async function connectSsh(options: SshConnectOptions): Promise<SshConnection> {
  return connectionOf(await logIn(options), options.machine ?? options.host);
}

export const privateKeyOf = ({ privateKey }: SshConnectOptions): SshPrivateKey =>
  typeof privateKey === 'string' ? loadPrivateKey(privateKey) : privateKey;

/** Throws as {@link connectSsh} does. */
export async function logIn(options: SshConnectOptions): Promise<Login> {
  const machine = options.machine ?? options.host;
  const key = privateKeyOf(options);
  const deadline = AbortSignal.timeout(options.timeoutMs ?? 10_000);
  const signal = options.signal === undefined ? deadline : AbortSignal.any([options.signal, deadline]);
  const record = new LoginRecord({ ...ALGORITHMS, hostKey: hostKeyAlgorithms(options.hostKey), mac: ALGORITHMS.hmac });
  let socket: Duplex | undefined;
  try {
    socket = await openSocket(options, signal);
    signal.throwIfAborted();
    return await authenticate(socket, { ...options, machine, key, record }, signal);
  } catch (error) {
    socket?.on('error', () => {}).destroy();
    if (isBeltError(error)) throw error;
    throw connectError(options.signal?.aborted ? options.signal.reason : error, {
      machine,
      host: options.host,
      port: options.port,
      user: options.user,
      keyFile: options.keyFile,
      interrupted: options.signal?.aborted ?? false,
      timedOut: deadline.aborted,
      seen: record.seen(),
    });
  }
}

async function openSocket({ host, port, via }: SshConnectOptions, signal: AbortSignal): Promise<Duplex> {
  if (via !== undefined) return via(host, port);
  signal.throwIfAborted();
  return dialSsh(host, port, { signal });
}

type AuthenticateOptions = SshConnectOptions & {
  readonly machine: string;
  readonly key: SshPrivateKey;
  readonly record: LoginRecord;
};

/** Rejects when the connection is closed; it may go unheard. */
function closeOf(client: Ssh2Client): Promise<never> {
  const closed = new Promise<never>((_, reject) =>
    client.once('close', () => reject(new Error('the connection was closed during the handshake'))),
  );
  closed.catch(() => {});
  return closed;
}

function loginOf({ user, key, record, hostKey }: AuthenticateOptions) {
  return {
    username: user,
    algorithms: { ...ALGORITHMS, serverHostKey: hostKeyAlgorithms(hostKey) } as unknown as Algorithms,
    readyTimeout: 0,
    // An idle connection is asked for a sign of life this often, ms, and lost after three without one.
    keepaliveInterval: 15_000,
    keepaliveCountMax: 3,
    // Only the key is tried: the customary probe with method `none` would cost a round trip.
    authHandler: record.authHandler({ type: 'publickey', username: user, key: key.parsed }),
  };
}

/** Key exchange and authentication on a connected socket. The host key is judged before anything of ours is sent. */
async function authenticate(socket: Duplex, options: AuthenticateOptions, signal: AbortSignal): Promise<Login> {
  const { machine, record } = options;
  const client = new ssh2.Client();
  const hostKey = new HostKeyCheck(options.hostKey, machine);
  const ready = once(client, 'ready', { signal });
  const lost = closeOf(client);
  // `once` above turns the first error into a rejection; later ones end in `close`, which every channel hears of.
  client.on('error', () => {});
  record.listenTo(socket, client);
  batchWrites(socket);
  client.connect({ sock: socket, ...loginOf(options), hostVerifier: hostKey.verify });
  try {
    await Promise.race([ready, lost]);
    record.done(socket);
  } catch (error) {
    ready.catch(() => {});
    client.destroy();
    throw hostKey.refusal ?? error;
  }
  const { seen } = hostKey;
  if (seen === undefined) throw new BeltError('unreachable', `${machine} presented no host key`, { machine });
  return establishedLogin(client, socket, { hostKey: seen, credential: options.key.publicKey });
}

/** Wraps a client that has authenticated over `socket`. */
export function establishedLogin(
  client: Ssh2Client,
  socket: Duplex,
  proof: Pick<Login, 'hostKey' | 'credential'>,
): Login {
  // One listener a running command.
  client.setMaxListeners(0);
  const closed = new Promise<void>((resolve) => client.once('close', () => resolve()));
  const close = async (): Promise<void> => {
    client.end();
    // A frozen machine never answers the goodbye; ssh2's own destroy() leaves alone a socket that has said it.
    const timer = setTimeout(() => socket.destroy(), GOODBYE_MS);
    await closed;
    clearTimeout(timer);
  };

  let heardAt = performance.now();
  socket.on('data', () => {
    heardAt = performance.now();
  });
  return { ...proof, client, closed, close, silentMs: () => performance.now() - heardAt };
}

export function connectionOf({ client, hostKey, closed, close }: Login, machine: string): SshConnection {
  return {
    hostKey,
    machine,
    exec: (command, options) => runCommand(client, machine, command, options),
    stream: (command, options) => openChannel(client, machine, command, options),
    forward: (host, port) => forward(client, machine, host, port),
    closed,
    close,
    [Symbol.asyncDispose]: close,
  };
}

function forward(client: Ssh2Client, machine: string, host: string, port: number): Promise<Duplex> {
  const where = joinHostPort(host, port);
  return forwardThrough(
    client,
    host,
    port,
    (reason) =>
      new BeltError('unreachable', `${machine} failed to forward a connection to ${where}: ${reason.message}`, {
        machine,
        cause: reason,
        hint: `Set AllowTcpForwarding yes in /etc/ssh/sshd_config on ${machine}, and check that ${where} is running.`,
      }),
  );
}
