/** The leader's end of the workers' sessions: who lives, and who is told when the membership changes. */
import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import type { CallContext, Stream } from '../rpc/dispatch.ts';
import type { MeshChange } from '../protocol/mesh-report.ts';
import { Count, type ManagerAddress, type Membership } from '../../schemas/shapes.ts';
import type { Clock } from '../../concurrency/clock.ts';
import { createTurnLimiter, forEachInBatches } from '../../concurrency/turns.ts';
import { changesOf } from '../protocol/membership-changes.ts';
import { beatMsOf, Liveness, LIVENESS } from './liveness.ts';
import { Waiters } from '../../concurrency/waiters.ts';
import { electionMs } from './backoff.ts';

/** A worker's heartbeat: the version of the membership it follows. */
const Beat = v.object({ version: Count });

interface Session {
  readonly id: string;
  /** Of the certificate that it was opened with. */
  readonly serial: string | null;
  readonly stream: Stream;
  /** The digest of the membership that the worker was last sent. */
  told: string;
  /** That membership; null before the first. */
  sent: Membership | null;
  /** The version it has confirmed to follow: none that it was not sent. */
  version: number;
  /** Up to which revision it was told what is revoked. */
  revokedUpTo: number;
  /** When it was last sent anything, monotonic ms. */
  sentAt: number;
  /** How often it was told to beat, ms. */
  beatMs: number;
  /** The first version that it has not confirmed, and since when it is owed, monotonic ms. */
  owed: { readonly version: number; readonly since: number } | null;
}

export interface SessionsOptions {
  readonly clock: Clock;
  readonly memberships: {
    /**
     * What workers shall know now, and a digest of it for each; null for one that is no node any more. `mesh`: the
     * revision of the mesh's members, which may be told later.
     */
    now(): {
      of(id: string, revokedAfter: number): Membership | null;
      digestOf(id: string): string | null;
      readonly mesh: number | null;
    };
  };
  /** What the admission of sessions depends on. `isWriting`: the log has entries that are not applied yet. */
  readonly raft?: () => { readonly hasLeader: boolean; readonly isWriting: boolean; readonly nodes: number };
  /** The revision of the newest revocation. */
  readonly revokedAt: () => number;
  readonly mesh: {
    /** What changed of the members between two revisions; null where workers shall ask. */
    change(after: number, upTo: number): MeshChange | null;
  };
}

/**
 * Most sessions a leader keeps: 10,000 workers with room for those that come back before their old session is known to
 * be dead.
 */
const SESSIONS_MAX = 12_288;

export class Sessions {
  readonly liveness: Liveness;
  readonly #options: SessionsOptions;
  readonly #open = new Map<string, Session>();
  readonly #inTurn = createTurnLimiter(TOLD_A_TURN);
  readonly #elected: Waiters;
  #isTellingDue = false;
  #isLaterDue = false;
  /** From when on all may be told again, and of the mesh's members at the latest, monotonic ms. */
  #restedAt = 0;
  #membersAt = 0;
  /** The newest revision of these members, and when it was first seen, monotonic ms. */
  #members: { readonly revision: number | null; readonly since: number } = { revision: null, since: 0 };

  constructor(options: SessionsOptions) {
    this.#options = options;
    this.#elected = new Waiters(options.clock);
    this.liveness = new Liveness(options.clock.monotonic());
  }

  /** The membership version this worker has confirmed; 0 where it holds no session. */
  versionOf(id: string): number {
    return this.#open.get(id)?.version ?? 0;
  }

  /** The serial of the certificate that this worker shows; null where it holds no session. */
  serialOf(id: string): string | null {
    return this.#open.get(id)?.serial ?? null;
  }

  /** Whether this worker is told things and confirms none: whatever waits for it would wait for ever. */
  isDeaf(id: string): boolean {
    const owed = this.#open.get(id)?.owed ?? null;
    return owed !== null && this.#options.clock.monotonic() - owed.since > CONFIRM_MS;
  }

  /** Asks a worker to report its metrics. False if it has no session. */
  askForMetrics(id: string): boolean {
    return this.#open.get(id)?.stream.send({ metrics: true }) ?? false;
  }

  get count(): number {
    return this.#open.size;
  }

  /** Leadership over so many nodes begins: none has been seen yet. */
  lead(nodes: number): void {
    this.liveness.lead(this.#options.clock.monotonic(), nodes);
  }

  /**
   * Leadership ended: all workers are sent to the new leader, no faster than it shakes hands, or to look for it. Sent
   * together, thousands would be in the middle of theirs for so long that it took them for dead.
   */
  dismiss(leader: ManagerAddress | null): Promise<void> {
    const all = [...this.#open.values()];
    this.#open.clear();
    const send = ({ stream }: Session): void => {
      stream.send({ leader });
      stream.end(new BeltError('unreachable', 'This manager is no longer the leader'));
    };
    return forEachInBatches(
      this.#options.clock,
      all,
      TOLD_A_TURN,
      send,
      leader === null ? 0 : TOLD_A_TURN * HANDSHAKE_MS,
    );
  }

  /**
   * Resolves when a worker's request for a session may be answered. Thousands arrive together after a failover, and
   * answering them in one turn of the event loop would hold up Raft's heartbeats long enough to cause another election.
   * A write takes several turns, so turns are shorter while one is pending. During an election the request waits
   * briefly, because a refusal would make the worker ask all other managers and then pause for seconds.
   */
  async admit(id: string): Promise<void> {
    const { raft } = this.#options;
    const state = raft?.();
    const waitMs = state?.hasLeader === false ? electionMs(state.nodes) : 0;
    if (waitMs > 0) await this.#elected.wait(waitMs);
    return new Promise((resolve) =>
      this.#inTurn(() => {
        resolve();
        return raft?.().isWriting ? TOLD_A_TURN / ADMITTED_WHILE_WRITING : 1;
      }, id),
    );
  }

  /**
   * Opens the session of the calling worker; an older one of the same worker ends. `revokedUpTo`: the revision up to
   * which it knows what is revoked.
   */
  open({ caller, serial, stream }: CallContext, knows: { readonly revokedUpTo: number }): void {
    const { clock } = this.#options;
    if (this.#open.size >= SESSIONS_MAX)
      throw new BeltError('refused', `Too many open sessions (limit: ${SESSIONS_MAX})`, {
        retryable: true,
        retryAfterMs: 5000,
      });
    const none = { told: '', sent: null, sentAt: 0, beatMs: LIVENESS.beatMs, version: 0, owed: null };
    const session: Session = { id: caller.name, serial, stream, ...none, ...knows };
    this.#open.get(caller.name)?.stream.end(new BeltError('unreachable', 'The worker opened a newer session'));
    this.#open.set(caller.name, session);
    this.liveness.seen(caller.name, clock.monotonic());
    stream.onNote((note) => {
      const { beatMs } = session;
      // One that is to be sent away waits, and hears of it too.
      if (clock.monotonic() - session.sentAt >= BEATS_AN_ECHO * beatMs) this.#echo(session);
      if (this.#open.get(session.id) !== session) return;
      this.liveness.seen(session.id, clock.monotonic(), Math.max(beatMs, session.beatMs));
      const beat = v.safeParse(Beat, note);
      if (beat.success) this.#confirmed(session, beat.output.version);
    });
    stream.onClose(() => {
      if (this.#open.get(session.id) !== session) return;
      this.#open.delete(session.id);
      this.liveness.closed(session.id, clock.monotonic());
    });
    this.#tell(session, this.#options.memberships.now());
  }

  /** The state changed: soon, and once for many changes, every worker that is concerned is told. */
  changed(): void {
    if (this.#options.raft?.().hasLeader) this.#elected.wake();
    if (this.#open.size === 0 || this.#isTellingDue) return;
    this.#isTellingDue = true;
    const { clock, memberships } = this.#options;
    clock.after(Math.max(GATHER_MS.least, this.#restedAt - clock.monotonic()), () => {
      this.#isTellingDue = false;
      const began = clock.monotonic();
      const now = memberships.now();
      if (now.mesh !== this.#members.revision) this.#members = { revision: now.mesh, since: began };
      const early = Math.min(this.#membersAt, this.#members.since + GATHER_MS.quiet) - began;
      const isBehind = ({ sent }: Session): boolean => (sent?.mesh ?? null) !== now.mesh;
      const concerned = [...this.#open.values()].filter(
        (session) => now.digestOf(session.id) !== session.told || (early <= 0 && isBehind(session)),
      );
      if (early > 0) this.#tellLater(early);
      else if (concerned.length > 0)
        this.#membersAt = began + Math.min(GATHER_MS.perWorker * this.#open.size, GATHER_MS.members);
      void forEachInBatches(clock, concerned, TOLD_A_TURN, (session) => {
        if (this.#open.get(session.id) === session) this.#tell(session, now);
      }).then(() => {
        const ended = clock.monotonic();
        this.#restedAt = ended + restAfter(ended - began);
      });
    });
  }

  #tellLater(ms: number): void {
    if (this.#isLaterDue) return;
    this.#isLaterDue = true;
    this.#options.clock.after(ms, () => {
      this.#isLaterDue = false;
      this.changed();
    });
  }

  /** Of many revocations the rest follows when the worker has taken what it was sent. */
  #confirmed(session: Session, version: number): void {
    const { owed } = session;
    const sent = session.sent?.version ?? 0;
    session.version = Math.min(version, sent);
    if (owed !== null && session.version >= owed.version)
      session.owed = session.version < sent ? { version: sent, since: this.#options.clock.monotonic() } : null;
    if (session.version === sent && session.revokedUpTo < this.#options.revokedAt())
      this.#tell(session, this.#options.memberships.now(), { more: true });
  }

  #tell(session: Session, now: ReturnType<SessionsOptions['memberships']['now']>, { more = false } = {}): void {
    const digest = now.digestOf(session.id);
    if (digest === session.told && (session.sent?.mesh ?? null) === now.mesh && !more) return;
    const membership = now.of(session.id, session.revokedUpTo);
    if (digest === null || membership === null) {
      this.liveness.forget(session.id);
      this.#open.delete(session.id);
      return session.stream.end(
        new BeltError('certificate', 'The node was removed from the cluster', { hint: cmd`belt swarm join` }),
      );
    }
    const { sent } = session;
    // It was told something newer since this round began.
    if (sent !== null && sent.version > membership.version) return;
    session.told = digest;
    session.sent = membership;
    session.revokedUpTo = membership.revoked.upTo;
    session.owed ??= { version: membership.version, since: this.#options.clock.monotonic() };
    if (sent === null) return this.#send(session, { membership });
    const mesh = this.#meshChange(sent.mesh, membership.mesh);
    this.#send(session, { changes: changesOf(sent, membership), ...(mesh === null ? {} : { mesh }) });
  }

  /** Tells a worker that its leader lives, and how often to beat where that has changed. */
  #echo(session: Session): void {
    const beatMs = beatMsOf(this.#open.size);
    this.#send(session, beatMs === session.beatMs ? {} : { beatMs });
    session.beatMs = beatMs;
  }

  #send(session: Session, event: object): void {
    session.sentAt = this.#options.clock.monotonic();
    session.stream.send(event);
  }

  #meshChange(after = 0, upTo = 0): MeshChange | null {
    return after === 0 || after === upTo ? null : this.#options.mesh.change(after, upTo);
  }
}

/**
 * A worker that was told something so many beats ago knows that its manager lives: every other beat has an echo, which
 * costs as much as all else about a beat.
 */
const BEATS_AN_ECHO = 1.5;
/** Workers that are told something in one turn, some milliseconds. */
const TOLD_A_TURN = 50;
const ADMITTED_WHILE_WRITING = 5;
/** What a leader takes for one handshake, ms. */
const HANDSHAKE_MS = 4;
/**
 * Milliseconds that changes are gathered before the workers are told. `members`: those of the mesh, at most, else two
 * for each worker, or until none came for `quiet`: while thousands join, each of them concerns all others.
 */
const GATHER_MS = { least: 100, most: 2000, perWorker: 2, members: 10_000, quiet: 1000 } as const;
/** Telling all workers takes at most one part in so many of the leader's time. */
const TELLING_SHARE = 10;

/** Milliseconds until all workers are told again, after a round that took so long. Pure. */
export function restAfter(tookMs: number): number {
  return Math.min(GATHER_MS.most, Math.max(GATHER_MS.least, (TELLING_SHARE - 1) * tookMs));
}

/** How long a worker may take to confirm what it was told, ms. */
const CONFIRM_MS = 60_000;
