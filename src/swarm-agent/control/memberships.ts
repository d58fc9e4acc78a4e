/** Builds each node's membership information from this manager's state. */
import { hash } from 'node:crypto';

import type { RaftGroup } from '../member/group.ts';
import type { Clock } from '../../concurrency/clock.ts';
import { digestOf, type CommonMembership } from '../protocol/membership-digest.ts';
import type { Membership, NodeRole } from '../../schemas/shapes.ts';
import { meshOf } from '../store/mesh.ts';
import type { NodeRecord } from '../store/records.ts';
import { commonMembership, revokedNews } from './view.ts';

interface Common {
  readonly key: string;
  readonly membership: CommonMembership;
  readonly digest: string;
  /** Cached digests by role and CA generation. Reusing the same string makes comparisons fast. */
  readonly digests: Readonly<Record<NodeRole, string[]>>;
  /** Cached revocations by starting revision. Most nodes are at the same revision. */
  readonly revoked: Map<number, Membership['revoked']>;
}

/** The maximum number of cached revocation lists. */
const CACHE_MAX = 8;

export interface MembershipsOptions {
  readonly clock: Clock;
  readonly group: RaftGroup;
  /** Returns a lookup of the CA generation that should currently sign each node's certificate. */
  readonly generations: () => (node: NodeRecord) => number;
}

/** The current memberships. The shared part is computed once for thousands of nodes. */
export interface MembershipSnapshot {
  /** Null for an unknown node. Includes the revocations since revision `after`. Without it, the session sends those. */
  of(id: string, after?: number): Membership | null;
  /** Returns a digest that changes with the node's membership, ignoring {@link mesh}. */
  digestOf(id: string): string | null;
  /** The revision of the mesh's members. Null without a mesh. */
  readonly mesh: number | null;
}

export class Memberships {
  readonly #options: MembershipsOptions;
  #common: Common | null = null;

  constructor(options: MembershipsOptions) {
    this.#options = options;
  }

  now(): MembershipSnapshot {
    const { group, generations } = this.#options;
    const { nodes } = group.state.tables;
    const common = this.#currentCommon();
    const generationFor = generations();
    return {
      mesh: common.membership.mesh ?? null,
      of: (id, after) => {
        const node = nodes.get(id);
        if (node === undefined) return null;
        const { membership } = common;
        const revoked = after === undefined ? membership.revoked : this.#revokedAfter(common, after);
        return { ...membership, revoked, role: node.role, generation: generationFor(node) };
      },
      digestOf: (id) => {
        const node = nodes.get(id);
        if (node === undefined) return null;
        const generation = generationFor(node);
        const digests = common.digests[node.role];
        digests[generation] ??= `${common.digest}/${node.role}/${generation}`;
        return digests[generation];
      },
    };
  }

  #revokedAfter({ revoked }: Common, after: number): Membership['revoked'] {
    const { clock, group } = this.#options;
    const known = revoked.get(after);
    if (known !== undefined) return known;
    const delta = revokedNews(group.state, after, clock.now());
    if (revoked.size < CACHE_MAX) revoked.set(after, delta);
    return delta;
  }

  /** Returns the shared part, which is cached until the state or Raft's membership changes. */
  #currentCommon(): Common {
    const { group } = this.#options;
    const raft = group.status();
    const members = raft.membership.members.map(({ id, address, voter }) => `${id}${address}${voter}`).join();
    const key = `${group.state.index}/${members}`;
    if (this.#common?.key === key) return this.#common;
    const membership = commonMembership(group.state, raft, group.epoch);
    const mesh = meshOf(group.state.tables);
    // During a migration to or from the mesh, each engine waits for the others.
    const migrationRevision = mesh?.phase === 'used' ? mesh.phaseSince : mesh?.revision;
    const digest = hash('sha256', digestOf({ ...membership, mesh: migrationRevision }), 'base64');
    const before = this.#common;
    const digests = before?.digest === digest ? before.digests : { manager: [], worker: [] };
    this.#common = { key, membership, digest, digests, revoked: new Map() };
    return this.#common;
  }
}
