/**
 * Port 2376: Docker's API for operators. The TLS handshake says who calls; then bytes are piped to the engine's socket
 * and back unread, each way with its own end and at its own pace, so that `exec -it`, `attach`, `logs -f`, `events` and
 * `build` work as on the machine itself, and a client that reads slowly holds back its own stream alone.
 * A deploy token gets token-gateway.ts instead.
 */
import { connect, type Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';

import { signedByOne } from '../../certs/identity.ts';
import { asBeltError, BeltError, cmd } from '../../errors.ts';
import { ADMISSION, type Admission, rejectConnection, type AdmissionLimits } from '../transport/admission.ts';
import { openTlsPort, type TlsPort } from '../transport/tls-port.ts';
import { peerOf, type Credentials, type Identify, type PeerIdentity, grantOn } from '../transport/tls-identity.ts';
import type { VolumeReports } from '../../planning/tokens/policy.ts';

export interface EngineProxyOptions {
  readonly host: string;
  /** 0 lets the system choose. */
  readonly port: number;
  /** The engine's socket. */
  readonly socketPath: string;
  readonly credentials: Credentials;
  readonly identify: Identify;
  /** A caller that was turned away, for the log. */
  readonly refused?: (address: string, error: BeltError) => void;
  /** The nodes' volumes, by which a deploy token's mounts are judged. Without this, tokens are turned away. */
  readonly volumes?: () => VolumeReports;
  /** Whether the cluster has `protected: true`. Without this, it counts as protected. */
  readonly isProtected?: () => boolean;
  /** Overrides of {@link ADMISSION}, for tests. */
  readonly limits?: Partial<AdmissionLimits>;
}

export interface EngineProxy extends TlsPort {
  /**
   * Looks at every open connection's certificate again and cuts those that count no more: refused by `identify`
   * (revoked), run out, of a root that was replaced.
   */
  recheck(): void;
}

/** Operators may take all connections, and deploy tokens half of them. */
const PROXY_CONNECTIONS = {
  connections: 512,
  reserved: 256,
  handshakes: 512,
  handshakesPerAddress: 256,
  unauthenticated: 64,
} as const;
/** How long a caller that is refused gets to send the request that the refusal answers, ms. */
const REFUSED_MS = 5_000;

/**
 * Opens the port. Rejects with `BeltError('failed')` when it is taken: whatever holds it is left alone, and the agent
 * goes on without.
 */
export async function openEngineProxy(options: EngineProxyOptions): Promise<EngineProxy> {
  let roots = options.credentials.ca;
  const callers = new Set<TLSSocket>();
  const { host, port, credentials } = options;
  const tls = await openTlsPort({
    host,
    port,
    credentials,
    limits: { ...ADMISSION, ...PROXY_CONNECTIONS, ...options.limits },
    allowHalfOpen: true,
    accept: (socket, admission) => {
      callers.add(socket);
      socket.once('close', () => callers.delete(socket));
      accept(socket, options, admission);
    },
    refused: (address, error) => options.refused?.(address, error),
  }).catch((error: Error) => {
    throw new BeltError('failed', `Failed to listen on port ${port}: ${error.message}`, {
      cause: error,
      hint: cmd`ss -ltnp`,
    });
  });
  return {
    ...tls,
    setCredentials: (renewed) => {
      roots = renewed.ca;
      tls.setCredentials(renewed);
    },
    recheck: () => {
      for (const socket of callers) if (!counts(socket, options.identify, roots)) socket.destroy();
    },
  };
}

function callerOf(socket: TLSSocket, identify: Identify): PeerIdentity {
  const peer = peerOf(socket, identify);
  if (peer.role !== 'operator' && peer.role !== 'deployer')
    throw new BeltError(
      'forbidden',
      `${peer.role} ${peer.name} is not allowed to use the Docker API: an operator certificate is required`,
    );
  return peer;
}

/** TLS's own verdict is as old as the handshake: it knows nothing of a root that has gone since. */
function counts(socket: TLSSocket, identify: Identify, roots: readonly string[]): boolean {
  try {
    callerOf(socket, identify);
  } catch {
    return false;
  }
  const certificate = socket.getPeerX509Certificate();
  return certificate !== undefined && signedByOne(certificate, roots);
}

function accept(socket: TLSSocket, options: EngineProxyOptions, admission: Admission): void {
  socket.on('error', () => socket.destroy());
  let peer: PeerIdentity;
  try {
    peer = callerOf(socket, options.identify);
    admission.admit(socket, peer.role, peer.name);
  } catch (error) {
    const why = asBeltError(error, 'certificate');
    admission.admitUnauthenticated(socket);
    options.refused?.(socket.remoteAddress ?? '?', why);
    answer(
      socket,
      '403 Forbidden',
      `${why.message} (run eval $(belt env NODE) to configure docker with your certificate)`,
    );
    return;
  }
  cutAt(socket, socket.getPeerX509Certificate()?.validToDate.getTime() ?? 0);
  if (peer.role !== 'operator') return void acceptToken(socket, options).catch(() => socket.destroy());
  const engine = connect({ path: options.socketPath, allowHalfOpen: true });
  engine.once('connect', () => join(socket, engine));
  engine.once('error', (error) =>
    answer(socket, '503 Service Unavailable', `Docker Engine is not responding on this machine: ${error.message}`),
  );
  socket.once('close', () => engine.destroy());
}

async function acceptToken(socket: TLSSocket, options: EngineProxyOptions): Promise<void> {
  const { socketPath, volumes, refused, isProtected = () => true } = options;
  if (volumes === undefined) return answer(socket, '403 Forbidden', 'This agent does not accept deploy tokens');
  const [grant, from] = [grantOn(socket), socket.remoteAddress ?? '?'];
  const [{ serveToken }, { decodeGrant }] = await Promise.all([
    import('./token-gateway.ts'),
    import('../../planning/tokens/grant.ts'),
  ]);
  if (!socket.destroyed)
    serveToken(socket, {
      socketPath,
      volumes,
      isProtected,
      grant: decodeGrant(grant),
      denied: (error) => refused?.(from, error),
    });
}

/** The longest a Node timer can wait, ms. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/**
 * A connection does not outlive the certificate that opened it: `docker events` may go on for months. `expires`: ms
 * since 1970.
 */
function cutAt(socket: TLSSocket, expires: number): void {
  const left = expires - Date.now();
  if (left <= 0) return void socket.destroy();
  const timer = setTimeout(() => cutAt(socket, expires), Math.min(left, TIMER_MS_MAX)).unref();
  socket.once('close', () => clearTimeout(timer));
}

/**
 * Bytes both ways. When one side's sending ends, the other is told so and may still send; when one side breaks, so does
 * the other.
 */
function join(client: TLSSocket, engine: Socket): void {
  engine.removeAllListeners('error');
  engine.on('error', () => client.destroy());
  engine.once('close', () => {
    // What the engine said last must still reach the client.
    if (!client.writableEnded) client.end();
    client.destroySoon();
  });
  client.pipe(engine);
  engine.pipe(client);
}

/** Answers the first request with a sentence that docker shows ("Error response from daemon: …"), then closes. */
function answer(socket: TLSSocket, status: string, message: string): void {
  const body = JSON.stringify({ message });
  const timer = setTimeout(() => socket.destroy(), REFUSED_MS).unref();
  socket.once('close', () => clearTimeout(timer));
  socket.once('data', () =>
    rejectConnection(
      socket,
      `HTTP/1.1 ${status}\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}\r\nConnection: close\r\n\r\n${body}`,
    ),
  );
}
