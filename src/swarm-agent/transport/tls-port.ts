/** A TLS 1.3 port (2378, 2376) with admission limits. Until its hello is complete, a caller costs only a socket. */
import { constants } from 'node:crypto';
import { createServer as createPlainServer, isIPv6, type Socket } from 'node:net';
import { createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';

import { createTurnLimiter } from '../../concurrency/turns.ts';
import { asBeltError, BeltError } from '../../errors.ts';
import { Admission, type AdmissionLimits, blockOf } from './admission.ts';
import { SharedPort } from './shared-port.ts';
import { UnauthenticatedReader } from './unauthenticated-reader.ts';
import type { Credentials } from './tls-identity.ts';
import { tlsSettings } from '../../certs/tls-settings.ts';

export interface TlsPortOptions {
  readonly host: string;
  /** 0 lets the system choose. */
  readonly port: number;
  readonly credentials: Credentials;
  readonly limits: AdmissionLimits;
  /** ALPN names. Omit if the protocol has no ALPN name. */
  readonly protocols?: readonly string[];
  /** The ALPN name that has a priority queue of its own. Unauthenticated callers can request it too. */
  readonly priorityProtocol?: string;
  /** An extra ALPN name that selects the low-priority queue, for callers that arrive in thousands and can wait. */
  readonly bulkProtocol?: string;
  /** Whether a caller that has sent its last byte is still answered. */
  readonly allowHalfOpen?: boolean;
  /** Receives a connection after its handshake. The connection has yet to be admitted. */
  readonly accept: (socket: TLSSocket, admission: Admission) => void;
  /** Logs a dropped connection. */
  readonly refused: (address: string, error: BeltError) => void;
}

export interface TlsPort {
  readonly port: number;
  /** Sets the key, certificate and roots for new connections. Open connections are unaffected. */
  setCredentials(credentials: Credentials): void;
  /** Prepares for thousands of simultaneous connections. */
  expectMany(): Promise<void>;
  /** Stops accepting and destroys all open connections. */
  close(): Promise<void>;
}

/** Handshakes (over 1 ms each) per turn. More would delay a new leader's heartbeats and cause an election. */
const HELLOS_PER_TURN = 4;
/** Above this many connections, more sockets listen. With a single socket, a flood would starve other callers. */
const MANY = 64;
/** Event loop turns without handshakes between batches, so that most waiting connections are accepted first. */
const ACCEPTED_BETWEEN = 1;
/** Closes idle connections whose client has vanished, such as a `docker exec -it` from a laptop that went to sleep. */
const KEEPALIVE = { keepAlive: true, keepAliveInitialDelay: 60_000 } as const;
/** Runs `callback` after the turns that are reserved for accepting connections. */
function afterAccepts(callback: () => void, left = ACCEPTED_BETWEEN): void {
  setImmediate(() => (left === 0 ? callback() : afterAccepts(callback, left - 1)));
}

/** Selects one of three queues by the ALPN names in a ClientHello. Each queue has its own share of every turn. */
function queueSelector(first?: string, last?: string): (hello: Buffer) => ReturnType<typeof createTurnLimiter> {
  const [early, common, late] = [0, 1, 2].map(() => createTurnLimiter(HELLOS_PER_TURN, afterAccepts));
  return (hello) => {
    const named = (name: string | undefined): boolean => name !== undefined && hello.includes(name);
    return (named(first) ? early : named(last) ? late : common) as ReturnType<typeof createTurnLimiter>;
  };
}

/** Opens the port. Rejects with the system's error when it cannot be bound. */
export async function openTlsPort(options: TlsPortOptions): Promise<TlsPort> {
  const { limits, refused, allowHalfOpen = false, priorityProtocol, bulkProtocol, protocols, accept } = options;
  const queueOf = queueSelector(priorityProtocol, bulkProtocol);
  const open = new Set<Socket>();
  const admission = new Admission(limits, refused);
  const unauthenticated = new UnauthenticatedReader(admission);
  let context = secure(options.credentials);
  /** New credentials, applied at the next connection. A worker gets few, and a TLS context takes milliseconds. */
  let changed: Credentials | null = null;
  const onConnection = (socket: Socket): void => {
    // Tracked before the handshake, or a socket that never completes one would block `close`.
    open.add(socket);
    if (open.size > MANY) void port.expectMany();
    socket.once('close', () => open.delete(socket));
    socket.on('error', () => socket.destroy());
    admission.onConnection(socket);
    awaitHello(
      socket,
      (hello, begin) => {
        admission.queue(socket);
        // A ClientHello is free to send, so queue by address block. A flood then only delays its own block.
        queueOf(hello)(begin, blockOf(socket.remoteAddress ?? '?'));
      },
      (error) => {
        if (error !== null) return admission.failed(socket, error);
        if (changed !== null) context = secure(changed);
        changed = null;
        unauthenticated.handshake(socket, { context, protocols, accept });
      },
    );
  };
  // Listening calls isIPv6. V8 compiles its pattern twice unless the first input is long: 10 ms instead of 3.
  isIPv6(' '.repeat(1000));
  const port = await SharedPort.open(options, () => {
    const server = createPlainServer({ noDelay: true, allowHalfOpen, ...KEEPALIVE }, onConnection);
    server.maxConnections = admission.socketsMax;
    return server.on('error', (error) => refused('?', asBeltError(error)));
  });
  return {
    port: port.number,
    setCredentials: (credentials) => {
      changed = credentials;
    },
    expectMany: () => port.expectMany(),
    close: async () => {
      const closed = port.close();
      for (const socket of open) socket.destroy();
      await closed;
    },
  };
}

/** Sessions are never resumed. Sending tickets would make Node.js keep 16 KB more per connection. */
const WITHOUT_TICKETS = { secureOptions: constants.SSL_OP_NO_TICKET };

function secure({ key, cert, ca }: Credentials): SecureContext {
  return createSecureContext({ key, cert, ca: [...ca], honorCipherOrder: true, ...WITHOUT_TICKETS, ...tlsSettings() });
}

/** A TLS record's header size and handshake type (RFC 8446, 5.1), and the hello limit. A hello has up to about 3 KB. */
const RECORD = { headerBytes: 5, handshake: 22, helloMax: 4_096 } as const;

/** Returns the ClientHello length from a record header, or 0 if the header announces no acceptable hello. */
function helloLength(header: Buffer): number {
  // A read returns fewer bytes than requested at the end of the stream.
  const length = header.length < RECORD.headerBytes ? 0 : header.readUInt16BE(3);
  return header[0] === RECORD.handshake && length <= RECORD.helloMax ? length : 0;
}

/**
 * Calls `then` in the caller's turn, with its first record still unread, or at once with an error if that is not a
 * hello or is too long. Silently closes callers that have hung up, such as port checks and callers that timed out.
 */
function awaitHello(
  socket: Socket,
  awaitTurn: (hello: Buffer, begin: () => number) => void,
  then: (error: BeltError | null) => void,
): void {
  let header: Buffer | null = null;
  let hello: Buffer | null = null;
  const inspect = (): void => {
    // TLS receives everything that arrives while the caller is queued, and a hello can span several records.
    if (socket.bytesRead > RECORD.headerBytes + RECORD.helloMax) {
      settle(new BeltError('refused', 'The TLS ClientHello is too large'));
      return;
    }
    // Keep reading while queued, because a socket only emits `end` when it is read.
    if (hello !== null) return void (socket.readableLength === 0 && socket.read(0));
    header ??= socket.read(RECORD.headerBytes) as Buffer | null;
    if (header === null) return;
    const length = helloLength(header);
    if (length === 0) {
      settle(new BeltError('certificate', 'The peer is not using TLS'));
      return;
    }
    const content = socket.read(length) as Buffer | null;
    if (content === null) return;
    hello = Buffer.concat([header, content]);
    awaitTurn(hello, () => {
      if (socket.destroyed) return 0;
      socket.unshift(hello);
      settle(null);
      return 1;
    });
  };
  const end = (): void => void socket.destroy();
  const settle = (error: BeltError | null): void => {
    socket.off('readable', inspect);
    socket.off('end', end);
    then(error);
  };
  socket.on('readable', inspect);
  socket.once('end', end);
}
