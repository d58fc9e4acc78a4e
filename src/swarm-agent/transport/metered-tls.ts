/**
 * A server TLS socket that reads only on demand. Node.js otherwise processes all pending TLS input first, and 100 KB of
 * certificates from any client take OpenSSL half a second. The documented alternative, an intermediate stream, costs 12
 * KB per connection and 17 µs per message. Only this file uses Node's internal handles, and
 * `test/security/certificates.test.ts` fails if they change.
 */
import { readSync } from 'node:fs';
import type { Socket } from 'node:net';
import { type SecureContext, TLSSocket } from 'node:tls';

/** The socket internals that `tls.Server` uses and Node.js's types omit. */
interface Secured extends TLSSocket {
  readonly _handle: {
    readonly fd: number;
    readStart(): void;
    readStop(): void;
    receive(bytes: Buffer): void;
    /** The client certificate's verification error. `code` is typed as an Error to match `authorizationError`. */
    verifyError(): { readonly code: Error } | null;
  } | null;
  _releaseControl(): void;
}

export interface MeteredTlsOptions {
  readonly context: SecureContext;
  /** ALPN names in order of preference. Omit if the protocol has no ALPN name. */
  readonly protocols?: readonly string[] | undefined;
  /** Called after the handshake. `authorized` is whether one of the context's roots signed the client certificate. */
  readonly onSecure: (secured: TLSSocket) => void;
  /** The handshake has failed. */
  readonly onFailure: (error: Error) => void;
  /** Called if the client sends too many key updates after the handshake. The connection is still open. */
  readonly onKeyFlood: () => void;
}

/** The shared read buffer, which TLS copies. It is small, since data after a handshake must not count as part of it. */
const readBuffer = Buffer.allocUnsafeSlow(1024);

/** The limit on key updates (RFC 8446, 4.6.3) per connection. Real clients only send one after gigabytes, if ever. */
const KEY_UPDATES_MAX = 16;

export class MeteredTls {
  readonly #socket: Socket;
  readonly #secured: Secured;
  #isMetered = true;

  /** Answers the hello that `socket` has buffered. */
  constructor(socket: Socket, { context, protocols, onSecure, onFailure, onKeyFlood }: MeteredTlsOptions) {
    const secured = new TLSSocket(socket, {
      isServer: true,
      secureContext: context,
      requestCert: true,
      rejectUnauthorized: false,
      // A list of names would work too, but each connection would then retain one of Node.js's 64 KB buffer pools.
      ...(protocols && { ALPNCallback: (hello) => protocols.find((one) => hello.protocols.includes(one)) }),
    }) as Secured;
    this.#socket = socket;
    this.#secured = secured;
    let isSecure = false;
    // This listener is never removed, because an unhandled error would crash the process.
    const fail = (error: Error): void => void (isSecure || onFailure(error));
    secured
      .on('error', fail)
      .once('end', () => fail(new Error('the peer closed the connection during the TLS handshake')));
    secured.once('secure', () => {
      isSecure = true;
      this.#verifyClientCertificate();
      // A key update costs 25 µs for 27 bytes and yields no data. Only the `keylog` event reveals it.
      let updates = 0;
      secured.on('keylog', () => void (updates++ === KEY_UPDATES_MAX && onKeyFlood()));
      onSecure(secured);
    });
    // The socket begins to read in a tick that is queued already.
    process.nextTick(() => secured._handle?.readStop());
  }

  /** Whether the client's bytes still reach TLS only through {@link read}. */
  get isMetered(): boolean {
    return this.#isMetered && !this.#socket.destroyed && !this.#secured.destroyed;
  }

  /** Passes up to 1,024 received bytes to TLS, and returns their number. */
  read(): number {
    const handle = this.#secured._handle;
    if (handle === null || !this.isMetered) return 0;
    let length = 0;
    try {
      length = readSync(handle.fd, readBuffer);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') this.#secured.destroy(error as Error);
      return 0;
    }
    // End of stream. Let Node.js report it as usual.
    if (length === 0) this.open();
    else handle.receive(readBuffer.subarray(0, length));
    return length;
  }

  /** Ends metering, so that TLS reads all incoming data. */
  open(): void {
    this.#isMetered = false;
    this.#secured._handle?.readStart();
  }

  #verifyClientCertificate(): void {
    const secured = this.#secured;
    const fault = secured._handle?.verifyError();
    secured.authorized = fault === null && secured.getPeerX509Certificate() !== undefined;
    if (fault) secured.authorizationError = fault.code;
    // TLS errors reach the socket's listeners only after this call.
    secured._releaseControl();
  }
}
