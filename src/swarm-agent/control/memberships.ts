/** What each node shall know of the cluster, as this manager's state has it. */
import { createHash } from 'node:crypto';

import type { RaftGroup } from '../member/group.ts';
import type { Clock } from '../../concurrency/clock.ts';
import { digestOf, type CommonMembership } from '../protocol/membership-digest.ts';
import type { Membership, NodeRole } from '../protocol/shapes.ts';
import { meshOf } from '../store/mesh.ts';
import type { NodeRecord } from '../store/records.ts';
import { commonMembership, revokedNews } from './view.ts';

interface Common {
  readonly key: string;
  readonly membership: CommonMembership;
  readonly digest: string;
  /** The digest for nodes of a role and generation: the same text each time, which is quickly compared. */
  readonly digests: Readonly<Record<NodeRole, string[]>>;
  /** Revocations after a revision, as they were asked for: most nodes were told the same last. */
  readonly revoked: Map<number, Membership['revoked']>;
}

/** Answers about revocations that are kept for the next node. */
const KEPT = 8;

export interface MembershipsOptions {
  readonly clock: Clock;
  readonly group: RaftGroup;
  /** As of now, of each node: the generation of the root that it shall have its certificate from. */
  readonly generations: () => (node: NodeRecord) => number;
}

/** What nodes shall know as of now: looked up once for thousands of them. */
export interface Telling {
  /** Null for what is no node. `after`: with what was revoked after that revision; without it the session tells. */
  of(id: string, after?: number): Membership | null;
  /** A short text that changes when that does, but for {@link mesh}. */
  digestOf(id: string): string | null;
  /** The revision of the mesh's members; null where there is none. */
  readonly mesh: number | null;
}

export class Memberships {
  readonly #options: MembershipsOptions;
  #common: Common | null = null;

  constructor(options: MembershipsOptions) {
    this.#options = options;
  }

  now(): Telling {
    const { group, generations } = this.#options;
    const { nodes } = group.state.tables;
    const common = this.#commonNow();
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
    const news = revokedNews(group.state, after, clock.now());
    if (revoked.size < KEPT) revoked.set(after, news);
    return news;
  }

  /** Made once for each change of the state or of Raft's membership. */
  #commonNow(): Common {
    const { group } = this.#options;
    const raft = group.status();
    const members = raft.membership.members.map(({ id, address, voter }) => `${id}${address}${voter}`).join();
    const key = `${group.state.index}/${members}`;
    if (this.#common?.key === key) return this.#common;
    const membership = commonMembership(group.state, raft, group.epoch);
    const mesh = meshOf(group.state.tables);
    // While engines go over to the mesh or back, each waits for the others.
    const turning = mesh?.phase === 'used' ? mesh.phaseSince : mesh?.revision;
    const digest = createHash('sha256')
      .update(digestOf({ ...membership, mesh: turning }))
      .digest('base64');
    const before = this.#common;
    const digests = before?.digest === digest ? before.digests : { manager: [], worker: [] };
    this.#common = { key, membership, digest, digests, revoked: new Map() };
    return this.#common;
  }
}
