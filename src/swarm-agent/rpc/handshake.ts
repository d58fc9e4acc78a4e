/** Waits for an outgoing TLS connection to be established. */
import type { TLSSocket } from 'node:tls';

import { BeltError, cmd } from '../../errors.ts';

export interface HandshakeOptions {
  /** `host:port`. */
  readonly address: string;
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
  { machine, address, timeoutMs, handshakeMs, signal }: HandshakeOptions,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (error: BeltError): void => {
      clearTimeout(timer);
      socket.destroy();
      reject(error);
    };
    const giveUpAfter = (ms: number): NodeJS.Timeout =>
      setTimeout(() => {
        const why = `Timed out after ${ms / 1000}s connecting to ${machine} at ${address}`;
        const hint = {
          commands: [cmd`belt network`],
          text: 'Check that the machine is running and no firewall blocks the port.',
        };
        fail(new BeltError('unreachable', why, { machine, hint }));
      }, ms);
    let timer = giveUpAfter(timeoutMs);
    if (handshakeMs !== undefined)
      socket.once('connect', () => {
        clearTimeout(timer);
        timer = giveUpAfter(handshakeMs);
      });
    socket.once('error', (error: NodeJS.ErrnoException) => {
      if (signal?.aborted === true)
        fail(new BeltError('interrupted', `The call to ${machine} was interrupted`, { machine }));
      else
        fail(
          new BeltError('unreachable', `${machine} (${address}) is unreachable: ${error.message}`, {
            machine,
            reason: error.code === 'ECONNREFUSED' ? error.code : undefined,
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
