/** Waits for an outgoing TLS connection to be established. */
import type { TLSSocket } from 'node:tls';

import { BeltError, cmd, CONNECT_FAILURE } from '../../errors.ts';

export interface HandshakeOptions {
  /** `host:port`. */
  readonly address: string;
  /** Replaces `address` in messages, because the local end of a tunnel means nothing to the reader. */
  readonly shownAs?: string | undefined;
  /** The peer's name for messages. */
  readonly machine: string;
  /** The timeout for the TCP connection and handshake together, in ms. With `handshakeMs`, only for the connection. */
  readonly timeoutMs: number;
  /** A separate handshake timeout in ms, because a connected peer is alive but may have thousands of handshakes. */
  readonly handshakeMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Resolves when the handshake completes. Rejects with `unreachable`, or with `interrupted` if `signal` aborts. */
export function awaitHandshake(
  socket: TLSSocket,
  { machine, address: dialed, shownAs, timeoutMs, handshakeMs, signal }: HandshakeOptions,
): Promise<void> {
  const address = shownAs ?? dialed;
  return new Promise((resolve, reject) => {
    const fail = (error: BeltError): void => {
      clearTimeout(timer);
      socket.destroy();
      reject(error);
    };
    const giveUpAfter = (ms: number): NodeJS.Timeout =>
      setTimeout(() => fail((socket.connecting ? connectTimeout : handshakeTimeout)(machine, address, ms)), ms);
    let timer = giveUpAfter(timeoutMs);
    if (handshakeMs !== undefined)
      socket.once('connect', () => {
        clearTimeout(timer);
        timer = giveUpAfter(handshakeMs);
      });
    socket.once('error', (error: NodeJS.ErrnoException) => {
      if (signal?.aborted === true)
        fail(new BeltError('interrupted', `The call to ${machine} was interrupted`, { machine, cause: signal.reason }));
      else if (error.code === 'ECONNREFUSED')
        fail(
          new BeltError('unreachable', `${machine} (${address}) refused the connection`, {
            machine,
            reason: CONNECT_FAILURE.refused,
            cause: error,
          }),
        );
      else
        fail(
          new BeltError('unreachable', `${machine} (${address}) is unreachable: ${error.message}`, {
            machine,
            cause: error,
          }),
        );
    });
    socket.once('close', () =>
      fail(
        new BeltError('unreachable', `${machine} (${address}) closed the connection during the handshake`, { machine }),
      ),
    );
    socket.once('secureConnect', () => {
      clearTimeout(timer);
      socket.removeAllListeners('close');
      socket.once('close', () => undefined);
      resolve();
    });
  });
}

function connectTimeout(machine: string, address: string, ms: number): BeltError {
  return new BeltError('unreachable', `Timed out after ${ms / 1000}s connecting to ${machine} at ${address}`, {
    machine,
    reason: CONNECT_FAILURE.timedOut,
    hint: { commands: [cmd`belt network`], text: 'Check that the machine is running and no firewall blocks the port.' },
  });
}

function handshakeTimeout(machine: string, address: string, ms: number): BeltError {
  const message = `${machine} (${address}) accepted the connection, but did not respond within ${ms / 1000}s`;
  return new BeltError('unreachable', message, {
    machine,
    reason: CONNECT_FAILURE.slow,
    hint: { commands: [cmd`belt exec ${machine} -- uptime`], text: 'The machine may be overloaded.' },
  });
}
