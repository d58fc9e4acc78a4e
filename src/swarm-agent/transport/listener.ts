/**
 * The one TLS port of an agent (2378), split by ALPN into Raft between managers, calls, and the join call. A client
 * certificate is checked for the first two before a byte of theirs is read; `belt-join/1` needs none.
 */
import type { TLSSocket } from 'node:tls';

import { BeltError, asBeltError } from '../../errors.ts';
import { PATIENT } from '../protocol/wire.ts';
import { ADMISSION, type Admission, type AdmissionLimits } from './admission.ts';
import { openTlsPort, type TlsPort } from './tls-port.ts';
import { peerOf, type Credentials, type Identify, type PeerIdentity } from './tls-identity.ts';
import { IMAGE_PROTOCOL } from '../protocol/images.ts';

/** The protocols of the port, as ALPN names. */
export const ALPN = { raft: 'belt-raft/1', call: 'belt/1', join: 'belt-join/1', images: IMAGE_PROTOCOL } as const;

/** What a listener does with connections. Each handler owns its socket from then on, error events included. */
export interface ListenerHandlers {
  /** A manager of the cluster that sends Raft messages. Roles other than manager never get here. */
  readonly raft: (socket: TLSSocket, peer: PeerIdentity) => void;
  /** A holder of any valid certificate of the cluster: what its role may call is decided call by call. */
  readonly call: (socket: TLSSocket, peer: PeerIdentity) => void;
  /** A holder of any valid certificate of the cluster that asks for the image store. */
  readonly images?: (socket: TLSSocket, peer: PeerIdentity) => void;
  /** Every stranger. */
  readonly join: (socket: TLSSocket) => void;
  /** A connection that was turned away, for the log. */
  readonly refused?: (address: string, error: BeltError) => void;
  /** Tells a peer of `belt-raft/1` why it is turned away, and ends the socket. Without it the socket is cut. */
  readonly turnAway?: (socket: TLSSocket, error: BeltError) => void;
  /** Tells a caller of `belt/1` why it is turned away, and ends the socket. Without it the socket is cut. */
  readonly explain?: (socket: TLSSocket, error: BeltError) => void;
}

export interface ListenerOptions {
  readonly host: string;
  /** 0 lets the system choose. */
  readonly port: number;
  readonly credentials: Credentials;
  /**
   * Reads and judges the certificate of the other side; throws `BeltError('certificate')` to refuse (wrong cluster,
   * revoked).
   */
  readonly identify: Identify;
  readonly handlers: ListenerHandlers;
  /** Overrides of {@link ADMISSION}, for tests. */
  readonly limits?: Partial<AdmissionLimits>;
}

export type AgentListener = TlsPort;

/** Opens the port. Rejects with `BeltError('failed')` when it cannot be bound. */
export async function listen(options: ListenerOptions): Promise<AgentListener> {
  const { host, port, credentials } = options;
  try {
    return await openTlsPort({
      host,
      port,
      credentials,
      limits: { ...ADMISSION, ...options.limits },
      protocols: Object.values(ALPN),
      priorityProtocol: ALPN.raft,
      bulkProtocol: PATIENT,
      accept: (socket, admission) => accept(socket, options, admission),
      refused: (address, error) => options.handlers.refused?.(address, error),
    });
  } catch (error) {
    throw new BeltError('failed', `Failed to listen on ${host}:${port}: ${(error as Error).message}`, { cause: error });
  }
}

/** Hands a finished handshake to the handler of its protocol, or closes it. */
function accept(socket: TLSSocket, { identify, handlers }: ListenerOptions, admission: Admission): void {
  try {
    if (socket.alpnProtocol === ALPN.join) {
      admission.admitUnauthenticated(socket);
      return handlers.join(socket);
    }
    const peer = peerOf(socket, identify);
    if (socket.alpnProtocol === ALPN.images && handlers.images !== undefined) {
      admission.admit(socket, peer.role, peer.name);
      return handlers.images(socket, peer);
    }
    if (socket.alpnProtocol !== ALPN.call && socket.alpnProtocol !== ALPN.raft)
      throw new BeltError('bad_request', 'The client did not request a belt protocol (ALPN)');
    if (socket.alpnProtocol === ALPN.raft && peer.role !== 'manager')
      throw new BeltError('forbidden', `${peer.name} is not a manager and is not allowed to use ${ALPN.raft}`);
    admission.admit(socket, peer.role, peer.name);
    if (socket.alpnProtocol === ALPN.call) handlers.call(socket, peer);
    else handlers.raft(socket, peer);
  } catch (error) {
    const refusal = asBeltError(error, 'certificate');
    handlers.refused?.(socket.remoteAddress ?? '?', refusal);
    socket.on('error', () => undefined);
    admission.admitUnauthenticated(socket);
    if (handlers.explain !== undefined && socket.alpnProtocol === ALPN.call) handlers.explain(socket, refusal);
    else if (handlers.turnAway !== undefined && socket.alpnProtocol === ALPN.raft) handlers.turnAway(socket, refusal);
    else socket.destroy();
  }
}
