/** Finds out whether a host is up, with as few SSH connections as possible. Nothing is sent. */
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';

import { BeltError, cmd, isBeltError } from '../../src/errors.ts';
import { AGENT_PORT, SSH_PORT } from '../../src/net/ports.ts';
import type { Dial } from '../../src/provision/driver.ts';
import { connectOnce, probeSsh } from '../../src/ssh/dial.ts';
import { isBusyLine } from '../../src/ssh/opening.ts';

/** An older sshd that is busy closes connections at random, without a word. */
const ATTEMPTS = 3;
/** A server may send other lines before its greeting; more than this is no SSH server, bytes. */
const GREETING_MAX = 8 * 1024;
/** How long the agent's port may take to answer before the SSH port is tried too, ms. */
const AGENT_FIRST_MS = 1_000;

/** The wait while this process has no free file descriptor, ms. */
const NO_FILES = { why: 'was not checked: too many open files', everyMs: 50, forMs: 30_000 } as const;
const HUNG_UP = 'closed the connection without an SSH banner';
const REFUSED = 'refused the connection';

/** Whether an SSH server is there, or why not, as part of a sentence. A server that limits connections is there. */
export type Greeting = { readonly isUp: true } | { readonly isUp: false; readonly why: string };

/** Where a host listens, and how it is dialed where this computer does not reach it by itself. */
export interface Listener {
  readonly address: string;
  readonly port: number;
  readonly through: Dial | null;
}

/**
 * Waits for the greeting of a host, each try `timeoutMs` at most. Rejects when the signal fires, with its reason, and
 * with `ssh_auth` or `host_key_changed` where a bastion refuses.
 */
export async function greet(host: Listener, timeoutMs: number, signal: AbortSignal): Promise<Greeting> {
  let last: Greeting = { isUp: false, why: 'was not checked' };
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    signal.throwIfAborted();
    last = await greetOnce(host, timeoutMs, signal);
    // Connections of the same run are closed meanwhile; no host is to blame.
    for (let waitedMs = 0; !last.isUp && last.why === NO_FILES.why; waitedMs += NO_FILES.everyMs) {
      if (waitedMs > NO_FILES.forMs)
        throw new BeltError('failed', 'Too many open files on this computer', { hint: cmd`ulimit -n 65536` });
      await sleep(NO_FILES.everyMs, undefined, { signal });
      last = await greetOnce(host, timeoutMs, signal);
    }
    if (last.isUp || last.why !== HUNG_UP) return last;
  }
  return last;
}

/**
 * Whether a host is powered on. Its agent's port is asked first, because sshd counts every probe against this computer. A
 * refusal comes from a running kernel too. Neither holds if the SSH port is forwarded, as a router or a container does.
 */
export async function isRunning(host: Listener, timeoutMs: number, signal: AbortSignal): Promise<boolean> {
  const isDirect = host.port === SSH_PORT && !host.address.startsWith('127.');
  if (isDirect && (await hasAgentPort(host, signal))) return true;

  const greeting = await greet(host, timeoutMs, signal);
  return greeting.isUp || (isDirect && [REFUSED, HUNG_UP].includes(greeting.why));
}

function hasAgentPort({ address, through }: Listener, signal: AbortSignal): Promise<boolean> {
  const opening =
    through?.(address, AGENT_PORT) ?? connectOnce(address, AGENT_PORT, { signal, connectMs: AGENT_FIRST_MS });
  const opened = opening.then(
    (socket) => Boolean(socket.destroy()),
    () => false,
  );
  return Promise.race([opened, sleep(AGENT_FIRST_MS, false, { ref: false })]);
}

function greetOnce({ address, port, through }: Listener, timeoutMs: number, signal: AbortSignal): Promise<Greeting> {
  return new Promise((resolve, reject) => {
    let socket: Duplex | undefined;
    let isOver = false;
    const timer = setTimeout(() => end({ isUp: false, why: `timed out after ${timeoutMs / 1000}s` }), timeoutMs);
    const close = (): void => {
      isOver = true;
      clearTimeout(timer);
      signal.removeEventListener('abort', aborted);
      socket?.destroy();
    };
    const fail = (error: unknown): void => {
      close();
      reject(error as Error);
    };
    const aborted = (): void => fail(signal.reason);
    const end = (greeting: Greeting): void => {
      close();
      resolve(greeting);
    };
    signal.addEventListener('abort', aborted, { once: true });
    const listen = (opened: Duplex): void => {
      socket = opened;
      hear(opened, end);
      // A bastion may open it when the host's time is up.
      if (isOver) opened.destroy();
    };
    if (through === null)
      probeSsh(address, port, { signal, connectMs: timeoutMs }).then(listen, (error: NodeJS.ErrnoException) =>
        end(greetingOf(error)),
      );
    else
      through(address, port).then(listen, (error: unknown) =>
        isBeltError(error, 'unreachable') ? end({ isUp: false, why: `is unreachable: ${error.message}` }) : fail(error),
      );
  });
}

/** Tells once what a server says first, or why it says nothing; later words of its socket are without effect. */
function hear(socket: Duplex, end: (greeting: Greeting) => void): void {
  let heard = '';
  socket.setEncoding('latin1');
  socket.on('data', (text: string) => {
    heard += text;
    if (/^SSH-/m.test(heard) || isBusyLine(heard)) end({ isUp: true });
    else if (heard.length > GREETING_MAX) end({ isUp: false, why: 'is not an SSH server' });
  });
  socket.on('error', (error: NodeJS.ErrnoException) => end(greetingOf(error)));
  socket.on('close', () => end({ isUp: false, why: HUNG_UP }));
}

const greetingOf = (error: NodeJS.ErrnoException): Greeting =>
  error.code === 'ERATELIMIT' ? { isUp: true } : { isUp: false, why: whyOf(error) };

function whyOf({ code, message }: NodeJS.ErrnoException): string {
  if (code === 'EMFILE' || code === 'ENFILE') return NO_FILES.why;
  if (code === 'ECONNREFUSED') return REFUSED;
  if (code === 'ETIMEDOUT') return message;
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN') return 'could not be resolved';
  if (code === 'ECONNRESET' || code === 'EPIPE') return HUNG_UP;
  return code === 'EHOSTUNREACH' || code === 'ENETUNREACH'
    ? 'is unreachable (no route to host)'
    : `is unreachable (${code ?? 'unknown error'})`;
}
