/** Links between managers. Each uses the current certificate and closes when either certificate expires. */
import type { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';

import { signedByOne } from '../../certs/identity.ts';
import type { Clock, Random } from '../../concurrency/clock.ts';
import type { BeltError } from '../../errors.ts';
import type { LinkEvents, Network } from '../member/ports.ts';
import type { GroupOptions, RunningGroup } from '../member/running-group.ts';
import { memberAddress } from '../protocol/endpoint.ts';
import { isRevoked } from '../../schemas/revoked.ts';
import type { Message } from '../raft/types.ts';
import type { NodeRecord } from '../store/records.ts';
import { dialPeer } from '../transport/dial.ts';
import type { LogPositions } from '../transport/peer-link.ts';
import { PeerLinks } from '../transport/peer-links.ts';
import type { Identify, PeerIdentity } from '../transport/tls-identity.ts';

/** How long a connection with an older certificate stays in use while a new one is established, in ms. */
const RENEW_MS = 5_000;
/** A connection that is rejected within this time (ms) is logged only as rejected, not as established. */
const ESTABLISHED_MS = 1_000;

interface LinkHooks {
  /** Called with a peer's epoch if it differs from ours. */
  readonly onEpoch: (epoch: number) => void;
  /** The cluster's nodes in this manager's state. Undefined until the state is available. */
  readonly nodes: () => ReadonlyMap<string, NodeRecord> | undefined;
  readonly logPositions: LogPositions;
}

type Peer = Pick<Parameters<typeof memberAddress>[2], 'id' | 'address'>;

/** The rejection message for a node that is not a Raft peer. */
export const unknownPeerMessage = (node: string): string => `node ${node} is not a known manager of this cluster`;

export class GroupLinks {
  readonly #options: GroupOptions;
  readonly #epoch: number;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #hooks: LinkHooks;
  readonly #dialed = new Map<TLSSocket, PeerIdentity>();
  readonly #accepted = new Map<TLSSocket, PeerIdentity & { readonly certificate: X509Certificate }>();
  /** The last log message about each peer, and the function that cancels the pending one. */
  readonly #lastLogged = new Map<string, string>();
  readonly #pendingLogs = new Map<string, () => void>();
  #links: PeerLinks | null = null;

  constructor(options: GroupOptions, epoch: number, clock: Clock, random: Random, hooks: LinkHooks) {
    this.#options = options;
    this.#epoch = epoch;
    this.#clock = clock;
    this.#random = random;
    this.#hooks = hooks;
  }

  connect(receive: (messages: readonly Message[]) => void, events: LinkEvents): Network {
    const { managers, id } = this.#options;
    const links = new PeerLinks({
      self: id,
      group: this.#groupOf(this.#epoch),
      random: this.#random,
      onMessages: receive,
      logPositions: this.#hooks.logPositions,
      onOtherGroup: (group) => this.#observeEpoch(group),
      onLink: (peer, error) => {
        if (error === null) events.connected(peer.id);
        else if (isRefused(error) && !this.#hasInbound(peer)) events.ended(peer.id);
        this.#logLinkState(peer, error);
      },
      dial: (peer) => this.#dial(peer),
      findManager: (wanted) => managers().find((one) => one.id === wanted),
    });
    this.#links = links;
    return {
      send: (messages) => links.send(messages),
      setPeers: (members) => links.setPeers(members.length > 0 ? members : managers()),
      close: () => {
        for (const cancel of this.#pendingLogs.values()) cancel();
        links.close();
      },
    };
  }

  accept(socket: TLSSocket, peer: PeerIdentity): void {
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined) return void socket.destroy();
    this.#closeAtExpiry(socket, certificate.validToDate.getTime());
    this.#accepted.set(socket, { ...peer, certificate });
    socket.once('close', () => this.#accepted.delete(socket));
    if (this.#links === null) socket.destroy();
    else this.#links.accept(socket, peer.name);
  }

  /** Closes the connections of nodes that are revoked. */
  disconnectRevoked(revoked: Parameters<RunningGroup['cut']>[0]): void {
    for (const [socket, peer] of [...this.#dialed, ...this.#accepted]) if (isRevoked(revoked, peer)) socket.destroy();
  }

  /** Disconnects former peers. A demoted manager could otherwise lead the others over its existing connections. */
  disconnectFormerPeers(isPeer: (id: string) => boolean): void {
    for (const [socket, { name }] of this.#accepted) if (!isPeer(name)) this.reject(socket, unknownPeerMessage(name));
  }

  observeEpoch(newer: number): void {
    this.#links?.observeEpoch(this.#groupOf(newer));
  }

  reject(socket: TLSSocket, why: string): void {
    if (this.#links === null) socket.destroy();
    else this.#links.refuse(socket, why);
  }

  /** Reconnects with the current certificate. */
  renewed(): void {
    // Drops connections under a replaced root, whose key may be stolen. TLS only verifies during the handshake.
    const roots = this.#options.credentials().ca;
    for (const [socket, { certificate }] of this.#accepted) if (!signedByOne(certificate, roots)) socket.destroy();
    this.#links?.renew(RENEW_MS);
  }

  /** Whether the peer has an inbound connection. If so, the peer is alive and a firewall refuses our connection. */
  #hasInbound({ id }: Peer): boolean {
    return [...this.#accepted.values()].some(({ name }) => name === id);
  }

  #groupOf(epoch: number): string {
    return `${this.#options.cluster}/${epoch}`;
  }

  #observeEpoch(group: string): void {
    const epoch = Number(group.slice(this.#options.cluster.length + 1));
    if (Number.isSafeInteger(epoch) && group === this.#groupOf(epoch)) this.#hooks.onEpoch(epoch);
  }

  #logLinkState({ id, address }: Peer, error: BeltError | null): void {
    const logOnce = (line: string): void => {
      // An offline manager is dialed every second, so suppress repeated messages.
      if (this.#lastLogged.get(id) !== line) this.#options.log(line);
      this.#lastLogged.set(id, line);
    };
    this.#pendingLogs.get(id)?.();
    if (error !== null) logOnce(`raft: ${error.message}`);
    else
      this.#pendingLogs.set(
        id,
        this.#clock.after(ESTABLISHED_MS, () => logOnce(`raft: connected to ${id} (${address})`)),
      );
  }

  async #dial({ id, address }: Peer): Promise<TLSSocket> {
    const { networks, managers, credentials, identify: identifyPeer } = this.#options;
    let expires = 0;
    // A client socket returns its peer's certificate only once (Node 24), so read the expiry during verification.
    const identify: Identify = (certificate) => {
      expires = certificate.validToDate.getTime();
      return identifyPeer(certificate);
    };
    const { socket, peer } = await dialPeer({
      address: memberAddress(networks, managers(), { id, address }, this.#hooks.nodes()?.get(id)),
      protocol: 'raft',
      credentials: credentials(),
      identify,
      expect: id,
    });
    this.#dialed.set(socket, peer);
    socket.once('close', () => this.#dialed.delete(socket));
    this.#closeAtExpiry(socket, expires);
    return socket;
  }

  #closeAtExpiry(socket: TLSSocket, expires: number): void {
    const cancel = this.#clock.after(expires - this.#clock.now(), () => socket.destroy());
    socket.once('close', cancel);
  }
}

/** Whether the connection was refused because nothing listens on the port. */
const isRefused = ({ cause }: BeltError): boolean => (cause as NodeJS.ErrnoException | null)?.code === 'ECONNREFUSED';
