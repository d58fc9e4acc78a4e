/**
 * Timeouts that follow the measured round trips (paper, section 5.6: broadcast time ≪ election timeout). Per peer the
 * last few round trips are kept and their third quartile taken, so that a single pause (a stopped process, a slow
 * collection) does not count; the slowest peer decides. One rack stays at the configured minimum; across continents
 * heartbeats come every half round trip and an election waits for three heartbeats and four round trips, so that a late
 * packet is not taken for a dead leader.
 *
 * On a busy machine a leader can be held up for longer than that. Each time one was replaced and lived, elections wait
 * twice as long, for minutes.
 */
import type { MemberId, Millis, RaftConfig } from './types.ts';

const SAMPLES = 16;
/** Milliseconds: how far elections are put off because of leaders that lived, and how long until half of that. */
const HELD_UP = { mostMs: 2_400, halfMs: 300_000 } as const;

/** Heartbeats in an election timeout that is long because a change of leader is dear. */
const BEATS_A_TIMEOUT = 8;

/** Terms in a row that may end without a leader before elections wait longer. A split vote costs one or two. */
const FAILED_TERMS_FREE = 2;

const clamp = (value: number, min: number, max: number): number => Math.min(Math.max(value, min), max);

/** The last round trips to one peer. */
class RoundTrips {
  private readonly samples: number[] = [];
  private at = 0;
  private quartile = 0;
  private lastReply = -Infinity;

  /** A question that was sent before the last reply came says nothing new: a pause holds up many, and is one. */
  add(sentAt: Millis, now: Millis): void {
    if (sentAt < this.lastReply) return;
    this.lastReply = now;
    const ms = Math.max(0, now - sentAt);
    this.samples[this.at] = ms;
    this.at = (this.at + 1) % SAMPLES;
    const ordered = [...this.samples].sort((a, b) => a - b);
    this.quartile = ordered[Math.floor((ordered.length - 1) * 0.75)]!;
  }
  get ms(): Millis {
    return this.quartile;
  }
}

export class Timing {
  private readonly peers = new Map<MemberId, RoundTrips>();
  private readonly config: RaftConfig;
  heartbeatMs: Millis;
  /** Base of the election timeout, and how long a heartbeat of a leader keeps a voter from voting for another. */
  electionMs: Millis;

  /** When a leader's timer last rang; whether a follower's rang late since it heard its leader. */
  awakeAt: Millis = 0;
  wasLate = false;
  /** The leader that this member last took for dead, after a silence of `electionMs`. */
  doubted: { readonly leader: MemberId; readonly electionMs: Millis; readonly at: Millis } | null = null;
  /** How many terms this member has entered since it last knew a leader. */
  leaderlessTerms = 0;
  /** How long the last write of the term and vote took. */
  voteWriteMs: Millis = 0;
  /** The shortest election timeout for now: since leaders were held up, and for what a change of leader costs. */
  private leastMs: Millis;
  private worthMs: Millis = 0;
  private halvedAt: Millis = Infinity;

  constructor(config: RaftConfig) {
    this.config = config;
    this.leastMs = config.electionMsMin;
    this.heartbeatMs = config.heartbeatMsMin;
    this.electionMs = config.electionMsMin;
  }

  /** A reply came at `now` to the question of `sentAt`. Tells whether the timeouts changed by a quarter or more. */
  measured(peer: MemberId, sentAt: Millis, now: Millis): boolean {
    let trips = this.peers.get(peer);
    if (trips === undefined) this.peers.set(peer, (trips = new RoundTrips()));
    trips.add(sentAt, now);
    if (now >= this.halvedAt) this.waitAtLeast(this.leastMs / 2, now);
    return this.derive();
  }

  /** A leader was replaced that had been silent for an election timeout of `electionMs`, and lives. */
  heldUp(electionMs: Millis, now: Millis): boolean {
    this.waitAtLeast(Math.min(2 * electionMs, HELD_UP.mostMs), now);
    return this.derive();
  }

  /** A change of leader is dear: while this member leads, elections wait for `ms` at least, from the next reply on. */
  spare(ms: Millis): void {
    this.worthMs = Math.min(ms, this.config.electionMsMax);
  }

  /** The leader says which election timeout to use. */
  told(electionMs: Millis): void {
    this.electionMs = clamp(electionMs, this.config.electionMsMin, this.config.electionMsMax);
  }

  /**
   * How long an election gets once this member's vote is durable. The other voters must write theirs too, and their
   * disks are probably as slow as this one. In case they are slower, the time doubles after each failed term.
   */
  get campaignMs(): Millis {
    const backoff = 2 ** Math.max(0, this.leaderlessTerms - FAILED_TERMS_FREE);
    return clamp(2 * this.voteWriteMs, this.electionMs * backoff, this.config.electionMsMax);
  }

  /** Forgets peers that are members no more. */
  keep(isMember: (id: MemberId) => boolean): void {
    for (const id of this.peers.keys()) if (!isMember(id)) this.peers.delete(id);
  }

  rtt(peer: MemberId): Millis | null {
    return this.peers.get(peer)?.ms ?? null;
  }

  private waitAtLeast(ms: Millis, now: Millis): void {
    const { electionMsMin, electionMsMax } = this.config;
    this.leastMs = clamp(Math.round(ms), electionMsMin, electionMsMax);
    this.halvedAt = this.leastMs === electionMsMin ? Infinity : now + HELD_UP.halfMs;
  }

  private derive(): boolean {
    const before = this.electionMs;
    let slowest = 0;
    for (const trips of this.peers.values()) slowest = Math.max(slowest, trips.ms);
    const { heartbeatMsMin, heartbeatMsMax, electionMsMax } = this.config;
    const beatMs = Math.max(slowest / 2, this.worthMs / BEATS_A_TIMEOUT);
    this.heartbeatMs = clamp(Math.round(beatMs), heartbeatMsMin, heartbeatMsMax);
    const waitMs = Math.round(3 * this.heartbeatMs + 4 * slowest);
    this.electionMs = clamp(waitMs, Math.max(this.leastMs, this.worthMs), electionMsMax);
    return Math.abs(this.electionMs - before) >= before / 4;
  }
}
