/** Tracks the other mesh members and chooses their endpoints. Pure. */
import { isAmong } from '../../net/network-names.ts';
import { MESH_PORT } from '../../net/ports.ts';
import {
  addressAt,
  byNetwork,
  isGoneAt,
  MEMBER_BYTES,
  memberAt,
  packMember,
  unpacked,
} from '../protocol/mesh-member.ts';
import type { MeshChange } from '../protocol/mesh-report.ts';
import type { MeshPeer } from './link.ts';

/** What determines how a node reaches others: its privately connected networks, and its own public address. */
export interface NetworkPosition {
  readonly networks: readonly string[];
  readonly publicIpv4: string | null;
}

/** A packed list of members from the leader. `isPrivate` is whether the node can reach their network privately. */
interface MemberUpdate {
  readonly members: Buffer;
  readonly isPrivate: boolean;
}

/** One member, identified by its offset in a packed list. */
interface MemberEntry extends MemberUpdate {
  readonly at: number;
}

/** The maximum number of separate lists. Beyond that, the lists are compacted to one entry per member. */
const UPDATES_MAX = 128;

/** A node's view of the other members, with the epoch and revision of that view. */
export class MeshPeers implements Iterable<MeshPeer> {
  epoch = 0;
  upTo = 0;
  /** The revision of the last update that included this node's own record. */
  ownRevision = 0;
  #own = 0;
  #isBehindNat = false;
  /** Updates in arrival order. They are merged when the interface needs them, not on each of thousands of joins. */
  #updates: MemberUpdate[] = [];

  get size(): number {
    return this.#members().size;
  }

  *[Symbol.iterator](): Iterator<MeshPeer> {
    for (const entry of this.#members().values()) yield peerOf(entry, !entry.isPrivate && this.#isBehindNat);
  }

  /** Applies a response from the leader. `own` is this node's mesh address. */
  applyUpdate(
    { epoch, after, upTo, members, networks = byNetwork(members.map(packMember)) }: MeshChange,
    own: string,
    from: NetworkPosition,
  ): void {
    if (after === 0) this.#updates = [];
    this.#own = Buffer.from(own.split('.').map(Number)).readUInt32BE();
    for (const one of networks) {
      const members = unpacked(one);
      this.#updates.push({ members, isPrivate: one.network !== null && isAmong(one.network, from.networks) });
      for (let at = 0; at < members.length; at += MEMBER_BYTES)
        if (addressAt(members, at) === this.#own) this.ownRevision = upTo;
    }
    this.#isBehindNat = from.publicIpv4 === null;
    this.epoch = epoch;
    this.upTo = upTo;
    if (this.#updates.length > UPDATES_MAX) this.#compact();
  }

  /** Applies a change pushed by the leader. Returns false if the change is stale or an earlier one is missing. */
  receiveChange(change: MeshChange, own: string, from: NetworkPosition): boolean {
    const isNext = change.epoch === this.epoch && change.after <= this.upTo && change.upTo > this.upTo;
    if (isNext) this.applyUpdate(change, own, from);
    return isNext;
  }

  /** Maps each other member's address to its latest entry. */
  #members(): Map<number, MemberEntry> {
    const members = new Map<number, MemberEntry>();
    for (const { members: received, isPrivate } of this.#updates)
      for (let at = 0; at < received.length; at += MEMBER_BYTES) {
        const address = addressAt(received, at);
        if (address === this.#own || isGoneAt(received, at)) members.delete(address);
        else members.set(address, { members: received, isPrivate, at });
      }
    return members;
  }

  #compact(): void {
    const entries = [...this.#members().values()];
    this.#updates = [true, false].map((near) => ({
      isPrivate: near,
      members: Buffer.concat(
        entries
          .filter(({ isPrivate }) => isPrivate === near)
          .map(({ members, at }) => members.subarray(at, at + MEMBER_BYTES)),
      ),
    }));
  }
}

/** Uses a peer's private address in a shared network, else its public one. A peer with neither must connect to us. */
function peerOf({ members, at, isPrivate }: MemberEntry, keepsAlive: boolean): MeshPeer {
  const { address, key, privateIpv4, publicIpv4 } = memberAt(members, at);
  const host = isPrivate && privateIpv4 !== null ? privateIpv4 : publicIpv4;
  return { address, key, endpoint: host === null ? null : `${host}:${MESH_PORT}`, keepsAlive };
}

/** The NAT keepalive interval in seconds: half of the shortest router timeouts. */
const KEEPALIVE_S = 25;

/** The interface's configuration as `wg syncconf` reads it. */
export function wireguardText(privateKey: string, peers: Iterable<MeshPeer>): string {
  const own = `[Interface]\nPrivateKey = ${privateKey}\nListenPort = ${MESH_PORT}\n`;
  const others = Array.from(
    peers,
    ({ address, key, endpoint, keepsAlive }) =>
      `\n[Peer]\nPublicKey = ${key}\nAllowedIPs = ${address}/32\n` +
      (endpoint === null ? '' : `Endpoint = ${endpoint}\n`) +
      `PersistentKeepalive = ${keepsAlive && endpoint !== null ? KEEPALIVE_S : 'off'}\n`,
  );
  return own + others.join('');
}
