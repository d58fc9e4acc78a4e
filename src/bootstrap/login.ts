/** Starts a shell after login. Sends nothing before the shell's greeting, because a profile may be reading stdin. */
import { BeltError, cmd } from '../errors.ts';
import type { Command } from '../hint.ts';
import type { Machine } from '../machines/machine.ts';
import { plainShell } from '../quote.ts';
import { Conversation, type Remote } from './conversation.ts';
import { renderShell } from '../files/template.ts';

/** The machine and user of an SSH login. The driver and user determine whether sudo is required. */
export type Login = Pick<Machine, 'name' | 'driver' | 'sshUser'>;

/** Whether the login requires sudo. On `local`, the operator owns everything. */
export function becomesRoot({ driver, sshUser }: Pick<Machine, 'driver' | 'sshUser'>): boolean {
  return driver !== 'local' && sshUser !== 'root';
}

/** Returns the prefix that runs a command as root on the machine, such as `belt exec mg0 -- sudo`. */
export function rootCommand(machine: Login): Command {
  return cmd`belt exec ${machine.name} -- ${becomesRoot(machine) ? ['sudo'] : []}`;
}

/**
 * Returns the command that runs a script as root under any login shell. `env` forces English messages and exits 127 if
 * sudo is missing. `exec` keeps a profile's traps from printing.
 */
export function asRoot(machine: Pick<Machine, 'driver' | 'sshUser'>, script: string): string {
  const become = becomesRoot(machine) ? 'sudo -n ' : '';
  return `exec env LC_ALL=C ${become}${plainShell(script)}`;
}

/** Returns the command that starts the remote side of the bootstrap session. */
function listenCommand(machine: Pick<Machine, 'driver' | 'sshUser'>): string {
  return asRoot(machine, renderShell('bootstrap/listen.sh').trim());
}

/** Runs commands on the machine. Implemented by the connections in src/ssh. */
export interface Streams {
  stream(command: string): Promise<Remote>;
}

/** Opens a root shell. Throws `no_shell`, `no_root`, or `unreachable` if the connection is lost. */
export async function openShell(
  connection: Streams,
  login: Login,
  signal: AbortSignal,
  timeouts: LoginTimeouts = LOGIN_TIMEOUTS,
): Promise<Conversation> {
  const conversation = new Conversation(login.name, await connection.stream(listenCommand(login)));
  try {
    conversation.allow(LOGIN_MS);
    await awaitShell(conversation, login, signal, timeouts);
    conversation.allow();
    return conversation;
  } catch (error) {
    conversation.close();
    throw error;
  }
}

/** Opens a root shell that can run bootstrap's steps without gathering facts. Throws as {@link openShell} does. */
export async function openSecondShell(connection: Streams, login: Login, signal: AbortSignal): Promise<Conversation> {
  const conversation = await openShell(connection, login, signal);
  await conversation.send(`${renderShell('bootstrap/second-shell.sh')}${renderShell('bootstrap/act.sh')}`);
  return conversation;
}

/** Login waits, ms. A profile that reads stdin gets up to `lines` empty lines: after `initialMs`, then each `intervalMs`. */
interface LoginTimeouts {
  readonly initialMs: number;
  readonly intervalMs: number;
  readonly lines: number;
}
const LOGIN_TIMEOUTS: LoginTimeouts = { initialMs: 4_000, intervalMs: 1_000, lines: 20 };
/** The timeout for a login that keeps printing but never becomes ready, in ms. */
const LOGIN_MS = 60_000;

/** Waits for the shell's greeting. Throws `no_shell`, `no_root`, or `unreachable` if the connection is lost. */
async function awaitShell(
  conversation: Conversation,
  login: Login,
  signal: AbortSignal,
  timeouts: LoginTimeouts,
): Promise<void> {
  for (let lines = 0; ; lines += 1) {
    const output = await conversation.hear(lines === 0 ? timeouts.initialMs : timeouts.intervalMs, signal);
    if (output === 'ended') throw loginProblem(login, await conversation.lastWords());
    if (output === 'quiet') {
      if (lines >= timeouts.lines) throw loginTimeoutError(login, await conversation.lastWords(), timeouts);
      await conversation.raw(Buffer.from('\n'));
    } else if (output.word === 'hello') {
      // An external program prints the user ID, so an empty value means that programs cannot be started.
      if (becomesRoot(login) && output.rest === '')
        throw new BeltError(
          'no_root',
          `sudo on ${login.name} does not allow commands to start other programs (noexec)`,
          {
            machine: login.name,
            hint: sudoersHint(login, `Defaults:${login.sshUser} !noexec`, '92-belt'),
          },
        );
      if (login.driver !== 'local' && output.rest !== '0')
        throw new BeltError('no_root', `Commands of user ${login.sshUser} on ${login.name} do not run as root`, {
          machine: login.name,
          hint: 'Set ssh_user to root.',
        });
      return;
    }
  }
}

/** A command's exit code and the tail of its output. */
export interface CommandTail {
  /** Null if unknown, or if a signal terminated the command. */
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** The maximum length of machine output quoted in a message, in characters. */
const EXCERPT_MAX = 300;

/** Matches the message with which cloud images reject root. The suggested name is quoted or follows "user". */
const OTHER_USER =
  /log ?in as (?:the )?user ["'“]?([a-z_][a-z0-9_.-]{0,31})["'”]?|log ?in as ["'“]([a-z_][a-z0-9_.-]{0,31})["'”]/i;

const sudoersHint = ({ name }: Login, line: string, file: string): string =>
  `Log in as root, or run this as root on ${name}: echo '${line}' > /etc/sudoers.d/${file}`;

/** Returns why sudo refused and how to grant access, or null if sudo did not refuse. */
function sudoRefusal(login: Login, stderr: string): [message: string, hint: string] | null {
  const { name, sshUser } = login;
  if (!becomesRoot(login) || !/^sudo(-rs)?:|sudoers|not allowed to (execute|run)/im.test(stderr)) return null;
  if (/must have a tty/i.test(stderr))
    return [
      `sudo on ${name} requires a terminal (requiretty)`,
      sudoersHint(login, `Defaults:${sshUser} !requiretty`, '91-belt'),
    ];
  return [
    /password|authentication|terminal|tty/i.test(stderr)
      ? `sudo on ${name} requires a password or a terminal for user ${sshUser}`
      : `User ${sshUser} is not allowed to use sudo on ${name}`,
    sudoersHint(login, `${sshUser} ALL=(ALL) NOPASSWD: ALL`, '90-belt'),
  ];
}

/** Builds the error for a login that exited without starting a shell. Pure. */
export function loginProblem(login: Login, { code, stdout, stderr }: CommandTail): BeltError {
  const { name, sshUser } = login;
  const excerpt = outputTail(stderr) || outputTail(stdout);
  const output = excerpt === '' ? '' : `: "${excerpt}"`;
  const fail = (kind: 'no_root' | 'no_shell', message: string, hint: string): BeltError =>
    new BeltError(kind, `${message}${output}`, { machine: name, hint });
  const refusal = sudoRefusal(login, stderr);
  if (refusal !== null) return fail('no_root', ...refusal);
  if (becomesRoot(login) && code === 127 && /\bsudo\b/.test(stderr))
    return fail(
      'no_root',
      `sudo is not installed on ${name}, and user ${sshUser} is not root`,
      'Log in as root, or install sudo on the machine.',
    );
  const other = OTHER_USER.exec(`${stdout}\n${stderr}`)
    ?.slice(1)
    .find((word) => word !== undefined);
  if (other !== undefined && other !== sshUser)
    return fail('no_shell', `${name} does not allow logging in as ${sshUser}`, `Set ssh_user: ${other}.`);
  const exitSuffix = code === null || code === 0 ? '' : ` (exit ${code})`;
  return fail(
    'no_shell',
    `User ${sshUser} cannot run commands on ${name}${exitSuffix}`,
    `Give the user a shell (chsh -s /bin/sh ${sshUser}) without a forced command, or set ssh_user to another user.`,
  );
}

function loginTimeoutError(
  { name, sshUser }: Login,
  { stdout, stderr }: CommandTail,
  timeouts: LoginTimeouts,
): BeltError {
  const excerpt = outputTail(`${stdout}\n${stderr}`);
  const output = excerpt === '' ? '' : `. ${name} reported: "${excerpt}"`;
  return new BeltError(
    'no_shell',
    `Timed out after ${(timeouts.initialMs + timeouts.intervalMs * timeouts.lines) / 1000}s waiting for the shell of user ${sshUser} on ${name}. ` +
      `A login script may be waiting for input${output}`,
    {
      machine: name,
      hint: "Add this as the first line of the machine's ~/.bashrc (or the shell's profile): case $- in *i*) ;; *) return ;; esac",
    },
  );
}

/** Joins the last non-empty lines into one. */
function outputTail(text: string): string {
  const lines = text
    // biome-ignore lint/suspicious/noControlCharactersInRegex: matches control characters on purpose
    .replaceAll(/\u001b\[[0-9;?]*[A-Za-z]/g, '')
    // biome-ignore lint/suspicious/noControlCharactersInRegex: matches control characters on purpose
    .replaceAll(/[\u0000-\u0009\u000b-\u001f\u007f]/g, '')
    .split('\n')
    .filter((line) => line.trim() !== '' && !line.startsWith('belt: '));
  return lines.slice(-3).join(' / ').slice(-EXCERPT_MAX);
}
