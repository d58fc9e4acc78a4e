/**
 * What a failed connection attempt means, in belt's words. Pure; decides on error codes, levels and what the server
 * sent, never on the text of a library's message.
 */
import { BeltError, BUSY_SERVER, cmd, type HintInput } from '../errors.ts';
import { SSH_PORT } from '../net/ports.ts';
import { isBusyLine, mismatch, type Offers, type Opening } from './opening.ts';

export interface ConnectContext {
  readonly machine: string;
  readonly host: string;
  readonly port: number;
  readonly user: string;
  readonly keyFile?: string | undefined;
  /** The caller's own signal fired. */
  readonly interrupted: boolean;
  /** The time for the attempt was over. */
  readonly timedOut: boolean;
  /** What the server sent before it failed; not there: nothing was connected. */
  readonly seen?: SeenServer | undefined;
}

/** What was heard of a server on the way to a login. */
export interface SeenServer {
  readonly opening: Opening;
  /** What we offered. */
  readonly ours: Offers;
  /** What it shows to those who log in; empty where nothing. */
  readonly banner: string;
  /** Whether our key was shown to it. */
  readonly asked: boolean;
  /** The ways to log in that it names after a refusal; null where it refused nothing. */
  readonly methods: readonly string[] | null;
  /** It took the key and wants one of `methods` besides. */
  readonly partial: boolean;
}

const SYSTEM: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection reset',
  EPIPE: 'connection reset',
  EHOSTUNREACH: 'no route to host',
  ENETUNREACH: 'network is unreachable',
  ETIMEDOUT: 'timed out',
  ENOTFOUND: 'could not resolve hostname',
  EAI_AGAIN: 'temporary failure in name resolution',
};

/** What waiting does not mend. */
const LASTING = new Set(['ENOTFOUND']);

/** Longest piece of a server's own words in a message, characters. */
const WORDS_MAX = 200;

/** Describes a socket's error, such as "connection refused". */
export function systemReason(error: unknown): string {
  const { code } = (error ?? {}) as { code?: unknown };
  return SYSTEM[String(code)] ?? (error instanceof Error ? error.message : String(error));
}

/** The `BeltError` for what `connect` or the handshake failed with. */
export function connectError(error: unknown, context: ConnectContext): BeltError {
  const { machine, host, port, seen } = context;
  const where = machine === host ? `${host}:${port}` : `${machine} (${host}:${port})`;
  if (context.interrupted)
    return new BeltError('interrupted', `Interrupted while connecting to ${where}`, { machine, cause: error });
  const { code, level } = (error ?? {}) as { code?: unknown; level?: unknown };
  if (level === 'client-authentication') return loginError(error, where, context);
  if (seen !== undefined && !context.timedOut) {
    const told = toldApart(error, level, where, context, seen);
    if (told !== null) return told;
  }
  const reason = context.timedOut ? 'timed out' : systemReason(error);
  const words = lastWords(seen);
  // belt only knows its own connections, and the user's ssh may have used up a rate limit.
  const limit = code === 'ECONNREFUSED' && port === SSH_PORT ? ' If it has ufw limit, connect again after 30s.' : '';
  return new BeltError('unreachable', `Cannot reach ${where} over SSH: ${reason}${words}`, {
    machine,
    cause: error,
    reason: context.timedOut ? 'ETIMEDOUT' : typeof code === 'string' ? code : undefined,
    retryable: !LASTING.has(String(code)),
    hint: LASTING.has(String(code))
      ? `Check the address ${host} and your DNS settings.`
      : { commands: [cmd`belt ls`], text: `Check that the machine is running.${limit}` },
  });
}

/** The reason of an `unreachable` error while a machine boots or shuts down. */
export const NO_LOGIN = 'nologin';

/** The server let itself be asked and said no. */
function loginError(error: unknown, where: string, { machine, host, port, user, keyFile, seen }: ConnectContext) {
  const login = cmd`ssh -p ${port} ${user}@${host}`;
  const { methods = null, partial = false } = seen ?? {};
  const others = (methods ?? []).filter((method) => method !== 'publickey');
  const refused = (message: string, hint: HintInput, retryable: boolean): BeltError =>
    new BeltError('ssh_auth', `${message}${lastWords(seen)}`, { machine, cause: error, retryable, hint });
  // pam_nologin turns every user but root away during a boot or a shutdown, whatever the key.
  if (/System is (booting up|going down)/.test(seen?.banner ?? ''))
    return new BeltError('unreachable', `${where} does not accept logins yet${lastWords(seen)}`, {
      machine,
      cause: error,
      reason: NO_LOGIN,
      retryable: true,
      hint: { rerun: true },
    });
  if (partial)
    return refused(
      `${where} accepted the SSH key for user ${user} but also requires ${nameMethods(others)}, and belt only supports keys`,
      `Add 'Match User ${user}' with 'AuthenticationMethods publickey' to the machine's /etc/ssh/sshd_config, then reload sshd.`,
      false,
    );
  if (methods !== null && methods.length > 0 && !methods.includes('publickey'))
    return refused(
      `${where} does not accept SSH keys, only ${nameMethods(others)}`,
      "Set 'PubkeyAuthentication yes' in the machine's /etc/ssh/sshd_config, then reload sshd.",
      false,
    );
  return refused(
    `${where} rejected the SSH key for user ${user}`,
    keyFile === undefined
      ? { commands: [login], text: 'Check the user name.' }
      : {
          commands: [cmd`ssh-copy-id -f -i ${keyFile}.pub -p ${port} ${user}@${host}`],
          text: 'Check the user name, or authorize the key.',
        },
    // A machine that boots has sshd up before it has our key: whether this one may, the caller knows.
    true,
  );
}

/** For a server that has sent `lines` in place of its version. */
export function busyError(
  where: string,
  lines: readonly string[],
  about: { readonly machine?: string; readonly cause: unknown },
): BeltError {
  const words = clip(lines.join(' '));
  return new BeltError('unreachable', `The SSH server of ${where} refuses connections for now: "${words}"`, {
    ...about,
    reason: BUSY_SERVER,
    retryable: true,
    hint: {
      rerun: true,
      text: 'It is busy (MaxStartups), or has blocked this computer for a while (PerSourcePenalties).',
    },
  });
}

/** What a server says that does not begin as SSH does; null where it may be SSH all the same. */
function otherWords(
  lines: readonly string[],
  where: string,
  about: { readonly machine: string; readonly cause: unknown },
): BeltError | null {
  if (lines.length === 0) return null;

  const words = `"${clip(lines.join(' '))}"`;
  if (lines.some(isBusyLine)) return busyError(where, lines, about);
  return new BeltError('ssh_protocol', `${where} is not an SSH server. It responded: ${words}`, {
    ...about,
    hint: 'Check the address and port.',
  });
}

/** Failures of a connected server that have a name of their own; null for all others. */
function toldApart(
  error: unknown,
  level: unknown,
  where: string,
  { machine, user }: ConnectContext,
  seen: SeenServer,
): BeltError | null {
  const { opening, ours } = seen;
  const missing = opening.offers === null ? null : mismatch(opening.offers, ours);
  if (level === 'handshake' && missing !== null)
    return new BeltError(
      'ssh_protocol',
      `${where} has no ${missing.purpose} algorithm in common with belt. It offers ${missing.theirs.join(', ')}.`,
      { machine, cause: error, hint: `Update its SSH server, or enable ${missing.ours[0]}.` },
    );
  const wordy = opening.version === null ? otherWords(opening.lines, where, { machine, cause: error }) : null;
  if (wordy !== null) return wordy;
  if (opening.version !== null && !/^SSH-(2\.0|1\.99)-/.test(opening.version))
    return new BeltError('ssh_protocol', `${where} uses ${clip(opening.version)}, but belt requires SSH 2.0`, {
      machine,
      cause: error,
      hint: 'Update its SSH server.',
    });
  // A disconnect with a reason, after the key was shown: the server has judged.
  const { code } = (error ?? {}) as { code?: unknown };
  if (seen.asked && typeof code === 'number' && error instanceof Error)
    return new BeltError('ssh_auth', `${where} disconnected user ${user} during login: ${clip(error.message)}`, {
      machine,
      cause: error,
      hint: 'Check the SSH log on the machine (journalctl -u ssh -n 20).',
    });
  return null;
}

function nameMethods(methods: readonly string[]): string {
  const words: Readonly<Record<string, string>> = {
    password: 'a password',
    'keyboard-interactive': 'keyboard-interactive authentication (a password or code)',
    'gssapi-with-mic': 'Kerberos',
    hostbased: 'host-based authentication',
  };
  return methods.length === 0
    ? 'another authentication method'
    : methods.map((method) => words[method] ?? clip(method)).join(' or ');
}

/** The server's banner at the end of a sentence. */
function lastWords(seen: SeenServer | undefined): string {
  const text = clip(seen?.banner ?? '');
  return text === '' ? '' : ` ("${text}")`;
}

function clip(text: string): string {
  return text
    .replaceAll(/[\u0000-\u001f\u007f\s]+/g, ' ')
    .trim()
    .slice(0, WORDS_MAX);
}
