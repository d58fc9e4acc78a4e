/** Meters reads from unauthenticated callers, so that hundreds cost an event loop turn no more than one does. */
import type { Socket } from 'node:net';
import type { SecureContext, TLSSocket } from 'node:tls';

import { monotonicMs } from '../../concurrency/clock.ts';
import { createTurnLimiter } from '../../concurrency/turns.ts';
import { asBeltError, BeltError } from '../../errors.ts';
import { FRAME_LIMITS } from '../protocol/frames.ts';
import { type Admission, blockOf } from './admission.ts';
import { MeteredTls } from './metered-tls.ts';

/**
 * Read limits in bytes. `handshake`: after the hello (an agent sends 2 KB during a CA rotation). `after`: a join. Both
 * fit in a socket's buffer, so Node.js never pauses and resumes the socket by itself.
 */
const BYTES = { handshake: 6 * 1024, after: 2 * FRAME_LIMITS.join } as const;
/** The time budget for reading unauthenticated callers in one event loop turn, in ms. */
const TURN_MS = 5;
/** No event signals new data, so sockets are polled. The delay is this fraction of the time since the last data. */
const POLL_FRACTION = 0.25;

const TOO_LONG = 'The TLS handshake is too large';
const KEY_FLOOD = 'The peer sent too many TLS key updates';

interface TlsServerOptions {
  readonly context: SecureContext;
  readonly protocols?: readonly string[] | undefined;
  /** Receives the connection after its handshake. */
  readonly accept: (socket: TLSSocket, admission: Admission) => void;
}

export class UnauthenticatedReader {
  readonly #admission: Admission;
  readonly #limiter = createTurnLimiter(TURN_MS);

  constructor(admission: Admission) {
    this.#admission = admission;
  }

  /** Runs the handshake for the ClientHello that `socket` has buffered. Admission and `accept` set the timeouts. */
  handshake(socket: Socket, { context, protocols, accept }: TlsServerOptions): void {
    const admission = this.#admission;
    const address = blockOf(socket.remoteAddress ?? '?');
    let left: number = BYTES.handshake;
    let lastDataAt = monotonicMs();
    admission.begin(socket);
    const tls = new MeteredTls(socket, {
      context,
      protocols,
      onFailure: (error) => admission.failed(socket, asBeltError(error, 'certificate')),
      onKeyFlood: () => admission.drop(socket, new BeltError('refused', KEY_FLOOD)),
      onSecure: (secured) => {
        left = BYTES.after;
        admission.handshakeDone(socket);
        accept(secured, admission);
        if (admission.isAdmitted(secured)) tls.open();
      },
    });
    const poll = (): number => {
      const began = monotonicMs();
      while (left > 0) {
        const length = tls.read();
        if (length === 0) break;
        left -= length;
        lastDataAt = began;
      }
      if (!tls.isMetered) return monotonicMs() - began;
      if (left > 0) pollAfter(POLL_FRACTION * (began - lastDataAt));
      // After the handshake, excess data just stays unread. Closing now would lose the rejection that is being sent.
      else if (admission.isPending(socket)) admission.failed(socket, new BeltError('refused', TOO_LONG));
      return monotonicMs() - began;
    };
    const pollAfter = (ms: number): void => void setTimeout(() => this.#limiter(poll, address), Math.ceil(ms)).unref();
    pollAfter(0);
  }
}
