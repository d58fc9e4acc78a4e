/** Whether a host is up: it greets as SSH servers do (RFC 4253, 4.2). Nothing is sent. */
import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';

import { BeltError, isBeltError, cmd } from '../../src/errors.ts';
import type { Dial } from '../../src/provision/driver.ts';
import { PATIENT_CONNECT } from '../../src/net/address-families.ts';

/**
 * A busy sshd drops connections at random (MaxStartups): a connection that ends without a greeting is tried again so
 * often.
 */
const ATTEMPTS = 3;
/** A server may send other lines before its greeting; more than this is no SSH server, bytes. */
const GREETING_MAX = 8 * 1024;

/** What a host said: a greeting, or why there was none, as part of a sentence. */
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
    for (let waitedMs = 0; !last.isUp && last.why === NO_FILES; waitedMs += NO_FILES_GAP_MS) {
      if (waitedMs > NO_FILES_MAX_MS)
        throw new BeltError('failed', 'Too many open files on this computer', { hint: cmd`ulimit -n 65536` });
      await sleep(NO_FILES_GAP_MS, undefined, { signal });
      last = await greetOnce(host, timeoutMs, signal);
    }
    if (last.isUp || last.why !== HUNG_UP) return last;
  }
  return last;
}

/** Why a host was not asked, and how long the next try waits, and all of them, milliseconds. */
const NO_FILES = 'was not checked: too many open files';
const NO_FILES_GAP_MS = 50;
const NO_FILES_MAX_MS = 30_000;

const HUNG_UP = 'closed the connection without an SSH banner';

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
    if (through === null) listen(connect({ host: address, port, ...PATIENT_CONNECT }));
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
    if (/^SSH-/m.test(heard)) end({ isUp: true });
    else if (heard.length > GREETING_MAX) end({ isUp: false, why: 'is not an SSH server' });
  });
  socket.on('error', (error: NodeJS.ErrnoException) => end({ isUp: false, why: whyOf(error.code) }));
  socket.on('close', () => end({ isUp: false, why: HUNG_UP }));
}

function whyOf(code: string | undefined): string {
  if (code === 'EMFILE' || code === 'ENFILE') return NO_FILES;
  if (code === 'ECONNREFUSED') return 'refused the connection';
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN') return 'could not be resolved';
  if (code === 'ECONNRESET' || code === 'EPIPE') return HUNG_UP;
  return code === 'EHOSTUNREACH' || code === 'ENETUNREACH'
    ? 'is unreachable (no route to host)'
    : `is unreachable (${code ?? 'unknown error'})`;
}
