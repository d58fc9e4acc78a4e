/** CA rotation on the leader. Steps depend only on the state (`certs/rotation.ts`), so any leader can resume. */
import { randomUUID } from 'node:crypto';

import { nextRotationStep, type RotationNode } from '../../certs/rotation.ts';
import type { Clock } from '../../concurrency/clock.ts';
import { BeltError, cmd } from '../../errors.ts';
import { endorse } from '../identity/endorsement.ts';
import type { RaftGroup } from '../member/group.ts';
import type { CallResult, CheckedParams } from '../protocol/calls.ts';
import type { TrustedRoots } from '../../schemas/shapes.ts';
import type { Change } from '../store/commands.ts';
import type { AuthorityRecord } from '../store/records.ts';
import type { Sealer } from '../store/sealer.ts';
import { CA_SIGNS_SINCE } from '../store/state.ts';
import type { Write } from './cluster-calls.ts';
import { AUTHORITY_PURPOSE, newToken } from './enrolment.ts';

export interface AuthorityRotationOptions {
  readonly clock: Clock;
  readonly group: RaftGroup;
  readonly sealer: Sealer;
  readonly wake: () => void;
  /** Called when another batch of nodes is due to renew, which the replicated state does not show. */
  readonly onBatchChange: () => void;
  /** Per node: whether it answers, the Raft index it has confirmed, and its session's certificate serial, if any. */
  readonly nodeProgress: () => (id: string) => {
    readonly reachable: boolean;
    readonly version: number;
    readonly serial: string | null;
  };
}

type Rotation = CallResult<'ca.status'>;

export class AuthorityRotation {
  readonly #options: AuthorityRotationOptions;
  /** The nodes that are currently due to renew during a rotation. */
  #batch: ReadonlySet<string> = new Set();
  /** When each node was first asked to renew, in monotonic ms. */
  readonly #requestedAt = new Map<string, number>();

  constructor(options: AuthorityRotationOptions) {
    this.#options = options;
  }

  /** Starts a rotation by publishing the new root. The old root keeps signing until every node trusts both. */
  async begin({ certificate, key }: CheckedParams<'ca.rotate'>, { request, first }: Write): Promise<Rotation> {
    const { group, sealer } = this.#options;
    await group.read();
    const authority = this.#authority();
    const root = certificate.trim();
    const known = authority.roots.map((one) => one.trim());
    // A trusted root is not necessarily the signing root: a swarm may have been created with an extra one.
    if (known[0] === root || (authority.phase !== 'steady' && known.includes(root))) return this.#status();
    if (authority.phase !== 'steady')
      throw new BeltError('refused', 'Another CA rotation is in progress', {
        hint: cmd`belt certs ls`,
      });
    const changes: Change[] = [
      { type: 'setting.set', key: NEXT_KEY, value: sealer.seal(NEXT_KEY, key) },
      {
        type: 'authority.set',
        authority: {
          generation: authority.generation,
          phase: 'distributing',
          roots: [...authority.roots.slice(0, 1), `${root}\n`],
          key: authority.key,
        },
        ifRevision: authority.revision,
      },
    ];
    await group.write(request, { type: 'all', changes }, first);
    this.#options.wake();
    return this.#status();
  }

  async status(): Promise<Rotation> {
    await this.#options.group.read();
    return { ...this.#status(), roots: [...this.#authority().roots] };
  }

  /** Runs the next step of the rotation. Returns true if the phase advanced. */
  async step(): Promise<boolean> {
    const { group, clock, sealer, onBatchChange } = this.#options;
    const { authority, settings } = group.state.tables;
    if (authority === null || authority.phase === 'steady') return false;
    const step = nextRotationStep(authority.phase, this.#nodes(), clock.now());
    if (step.do === 'renew') {
      this.#batch = new Set(step.nodes);
      onBatchChange();
    }
    for (const id of this.#batch) if (!this.#requestedAt.has(id)) this.#requestedAt.set(id, clock.monotonic());
    if (step.do === 'sign-with-new') {
      const [old, fresh] = authority.roots;
      const next = settings.get(NEXT_KEY);
      if (next === undefined || fresh === undefined || old === undefined)
        throw new BeltError('failed', "The new CA key is missing from the cluster's state", {
          hint: cmd`belt certs rotate`,
        });
      const key = sealer.seal(AUTHORITY_PURPOSE, sealer.open(NEXT_KEY, next.value as AuthorityRecord['key']));
      const endorsement = endorse(fresh, sealer.open(AUTHORITY_PURPOSE, authority.key));
      // The new root now comes first and signs. Join tokens identify the root, so the old tokens become invalid.
      const tokens = [newToken(sealer, 'worker'), newToken(sealer, 'manager')];
      await this.#advance(
        authority,
        { generation: authority.generation + 1, phase: 'reissuing', roots: [fresh, old], key },
        { type: 'setting.remove', key: NEXT_KEY },
        { type: 'setting.set', key: ENDORSEMENT_KEY, value: endorsement },
        ...tokens,
      );
      return true;
    }
    if (step.do !== 'drop-old') return false;
    this.#batch = new Set();
    this.#requestedAt.clear();
    await this.#advance(
      authority,
      { phase: 'steady', roots: authority.roots.slice(0, 1) },
      { type: 'setting.remove', key: ENDORSEMENT_KEY },
      { type: 'setting.set', key: CA_SIGNS_SINCE, value: String(authority.changedAt) },
    );
    return true;
  }

  /** Returns the CA generation for a node's certificate. During reissue, only the current batch gets the new one. */
  generationFor(id: string): number {
    const { generation, phase } = this.#authority();
    return phase === 'reissuing' && !this.#batch.has(id) ? generation - 1 : generation;
  }

  /** For a node that was offline during a rotation and trusts only what the old root signed. Needs no quorum. */
  trustedRoots(): TrustedRoots {
    const { settings } = this.#options.group.state.tables;
    return { roots: this.#authority().roots.join(''), endorsement: settings.get(ENDORSEMENT_KEY)?.value ?? null };
  }

  async #advance(from: AuthorityRecord, to: Partial<AuthorityRecord>, ...more: Change[]): Promise<void> {
    const { generation, phase, roots, key } = { ...from, ...to };
    const changes: Change[] = [
      { type: 'authority.set', authority: { generation, phase, roots, key }, ifRevision: from.revision },
      ...more,
    ];
    await this.#options.group.write(randomUUID(), { type: 'all', changes });
  }

  /**
   * A node has a new certificate if it was recorded after the new root began to sign. Its session shows the previous
   * one until the next handshake, and would end if the old root were removed before that.
   */
  #nodes(): RotationNode[] {
    const { group, nodeProgress } = this.#options;
    const { nodes, certificates } = group.state.tables;
    const progressOf = nodeProgress();
    const authority = this.#authority();
    const now = this.#options.clock.monotonic();
    return [...nodes.values()].map(({ id, certificate }) => {
      const { reachable, version, serial } = progressOf(id);
      const recorded = certificates.get(certificate?.serial ?? '')?.issuedAt ?? 0;
      const isLate = now - (this.#requestedAt.get(id) ?? now) > LATE_MS;
      const isPresented = serial === null || serial === certificate?.serial || isLate;
      return {
        id,
        reachable,
        trustsBoth: version >= authority.revision,
        reissued: recorded > authority.changedAt && isPresented,
        isLate,
        notAfter: certificate?.notAfter ?? 0,
      };
    });
  }

  #status(): Rotation {
    const { nodes } = this.#options.group.state.tables;
    const { phase } = this.#authority();
    const all = this.#nodes();
    const isDone = ({ reissued, trustsBoth }: RotationNode): boolean =>
      phase === 'steady' || (phase === 'reissuing' ? reissued : trustsBoth);
    const waiting = all.filter((node) => !isDone(node)).map(({ id }) => nodes.get(id)?.name ?? id);
    return {
      phase: ({ steady: 'none', distributing: 'trust', reissuing: 'reissue' } as const)[phase],
      total: all.length,
      renewed: phase === 'distributing' ? 0 : all.length - waiting.length,
      waiting,
    };
  }

  #authority(): AuthorityRecord {
    const { authority } = this.#options.group.state.tables;
    if (authority === null) throw new BeltError('failed', 'The cluster has no CA in its state');
    return authority;
  }
}

/** How long a node may take to renew when it is its turn, ms. */
const LATE_MS = 60_000;
/** The setting that stores the next CA key, encrypted, until that key starts signing. */
const NEXT_KEY = 'ca/next-key';
/** The setting that stores the old root's endorsement of the new root. */
const ENDORSEMENT_KEY = 'ca/endorsement';
