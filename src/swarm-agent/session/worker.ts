/**
 * A worker's session: finds the leader, beats, takes what it is told, and comes back with jitter when the connection
 * breaks.
 */
import type { X509Certificate } from 'node:crypto';
import * as v from 'valibot';

import { BeltError, asBeltError, isBeltError } from '../../errors.ts';
import type { CallClient } from '../rpc/client.ts';
import type { CallName, CallParams, CallResult } from '../protocol/calls.ts';
import type { ManagerAddress, Membership } from '../../schemas/shapes.ts';
import { pause } from '../../concurrency/clock.ts';
import { Waiters } from '../../concurrency/waiters.ts';
import { withChanges } from '../protocol/membership-changes.ts';
import { backoffMs, moveOnMs, patience, sessionTimeoutMs } from './backoff.ts';
import { startHeartbeats } from './heartbeats.ts';
import { LIVENESS } from './liveness.ts';
import { LeaderSearch } from './search.ts';
import { SearchDials } from './search-dials.ts';
import { StandbyConnections } from './standby.ts';
import { CASUAL, Event, type WorkerSessionOptions } from './worker-protocol.ts';

/** Longest time of a call on the session, and that one waits for it, ms. */
const CALL_MS = 5000;

/** Runs until {@link stop}. */
export class WorkerSession {
  readonly #options: WorkerSessionOptions;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;
  readonly #search: LeaderSearch;
  readonly #standby: StandbyConnections;
  readonly #dials: SearchDials;
  #client: CallClient | null = null;
  /** A connection that the next session uses, and the dial of one. */
  #next: { readonly manager: ManagerAddress; readonly client: CallClient } | null = null;
  #renewing = new AbortController();
  /** Calls that wait for a session. */
  readonly #waiting: Waiters;
  #current: { readonly manager: ManagerAddress; readonly since: number } | null = null;
  #lastError: string | null = null;
  #reopen = false;
  #heard = 0;
  #beatMs: number = LIVENESS.beatMs;
  /** What this session has told last. */
  #told: Membership | null = null;
  /** The number notes of the open session go under. */
  #session = 0;

  constructor(options: WorkerSessionOptions) {
    this.#options = options;
    this.#waiting = new Waiters(options.clock);
    this.#search = new LeaderSearch(options.managers, options.random, options.leader ?? null);
    this.#standby = new StandbyConnections({
      clock: options.clock,
      random: options.random,
      followers: () =>
        this.#current === null ? null : options.managers().filter(({ id }) => id !== this.#current?.manager.id),
      nodes: () => this.#nodes,
      dial: (manager, signal) => this.#dial(manager, signal),
    });
    this.#dials = new SearchDials({
      clock: options.clock,
      dial: (manager, signal) => this.#dial(manager, signal),
      onLateFailure: (error) => this.#report(error),
    });
    this.#running = this.#run();
  }

  /** The newest epoch of the managers' group that this node has heard of. */
  get #epoch(): number {
    return this.#options.membership()?.epoch ?? 0;
  }

  /** How many nodes the cluster has, as last told. */
  get #nodes(): number {
    return this.#options.membership()?.nodes ?? 1;
  }

  /** The manager it holds a session to, and for how long. */
  current(): { readonly manager: string; readonly sinceMs: number } | null {
    return this.#current === null
      ? null
      : {
          manager: this.#current.manager.id,
          sinceMs: Math.round(this.#options.clock.monotonic() - this.#current.since),
        };
  }

  /**
   * Asks the leader on the session's own connection, since thousands keep one each. Waits for the session; rejects with
   * `unreachable` where there is none for long.
   */
  async call<N extends CallName>(name: N, params: CallParams<N>): Promise<CallResult<N>> {
    if (this.#current === null) await this.#waiting.wait(CALL_MS);
    const client = this.#current === null ? null : this.#client;
    if (client === null)
      throw new BeltError('unreachable', this.#lastError ?? 'Not connected to the leader yet', { retryable: true });
    return client.call(name, params, { timeoutMs: CALL_MS });
  }

  /** Whether the worker has a standby connection to every manager that may become the leader. */
  get isReadyForFailover(): boolean {
    return this.#standby.size >= Math.max(1, this.#options.managers().length - 1);
  }

  /** Why there is no session, null while there is one. */
  problem(): string | null {
    return this.#current === null ? this.#lastError : null;
  }

  /**
   * Shows the certificate in force now, after a renewal. The session goes on until the leader, which may have thousands
   * to shake hands with, has taken the new connection; without one it ends with its own certificate.
   */
  renew(): void {
    this.#standby.renew();
    const manager = this.#current?.manager;
    if (manager === undefined) return this.reconnect();
    this.#renewing.abort();
    this.#renewing = new AbortController();
    void this.#replace(manager, this.#client, this.#renewing.signal);
  }

  /** Dials until there is a connection in place of `old`, or that has ended by itself. */
  async #replace(manager: ManagerAddress, old: CallClient | null, signal: AbortSignal): Promise<void> {
    const { clock, onState, random } = this.#options;
    for (let failures = 0; this.#client === old && !signal.aborted;) {
      try {
        const client = await this.#dial(manager, signal);
        if (signal.aborted || this.#client !== old) return client.close();
        this.#next = { manager, client };
        this.#search.prefer(manager);
        return this.reconnect();
      } catch (error) {
        if (signal.aborted) return;
        onState(asBeltError(error).message);
        await pause(clock, backoffMs((failures += 1), this.#nodes, random()), signal);
      }
    }
  }

  /** Looks for a manager at once, by what is known now. */
  reconnect(): void {
    this.#reopen = true;
    this.#search.restart();
    this.#dials.cancelAll();
    this.#client?.close();
  }

  /** Leaves a manager that is believed no more. */
  review(isBelieved: (certificate: X509Certificate) => boolean): void {
    this.#dials.cancelSlow();
    this.#standby.close((client) => {
      const shown = this.#options.peers.certificateOf(client);
      return shown !== undefined && isBelieved(shown);
    });
    const certificate = this.#client === null ? undefined : this.#options.peers.certificateOf(this.#client);
    if (certificate !== undefined && !isBelieved(certificate)) this.reconnect();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#renewing.abort();
    this.#dials.cancelAll();
    this.#standby.stop();
    this.#client?.close();
    await this.#running;
    this.#next?.client.close();
  }

  async #run(): Promise<void> {
    const { clock, random } = this.#options;
    const { signal } = this.#stop;
    while (!signal.aborted) {
      try {
        await this.#once(this.#search.next());
      } catch (error) {
        this.#report(error);
      }
      this.#current = null;
      if (this.#reopen) this.#reopen = false;
      // All known managers in turn, and the leader that they name, before a pause that grows.
      else if (this.#search.isRoundOver)
        await pause(clock, backoffMs(this.#search.rounds, this.#nodes, random()), signal);
    }
  }

  #report(error: unknown): void {
    this.#lastError = asBeltError(error).message;
    if (!this.#stop.signal.aborted) this.#options.onState(this.#lastError);
  }

  #dial(manager: ManagerAddress, signal: AbortSignal): Promise<CallClient> {
    return this.#options.peers.dial(manager, signal, patience(this.#nodes, this.#search.rounds));
  }

  /** The connection that {@link renew} has made, or a new one. Null if the manager has not responded yet. */
  #connect(manager: ManagerAddress): Promise<CallClient | null> {
    const next = this.#next;
    this.#next = null;
    if (next?.manager === manager) return Promise.resolve(next.client);
    next?.client.close();
    return this.#dials.connect(manager, moveOnMs(this.#nodes));
  }

  /** One session from dial to end. */
  async #once(manager: ManagerAddress): Promise<void> {
    const { clock, self } = this.#options;
    const standby = this.#next === null ? this.#standby.take(manager) : undefined;
    const client = standby ?? (await this.#connect(manager));
    if (client === null) return;

    // A standby connection does not notice that its manager's machine is off, so its minimum is that of a dial.
    const minMs = standby === undefined ? 5000 : patience(this.#nodes, this.#search.rounds).timeoutMs;
    const timeoutMs = sessionTimeoutMs(this.#nodes, minMs);
    let isFollower = false;
    this.#client = client;
    const id = client.nextId;
    const { rounds } = this.#search;
    const revokedUpTo = this.#options.membership()?.revoked.upTo ?? 0;
    let older: string | null = null;
    this.#session = id;
    this.#told = null;
    try {
      const { leader } = await client.call(
        'member.session',
        { ...self(), epoch: this.#epoch, revokedUpTo, takesChanges: true },
        {
          timeoutMs,
          onEvent: (body) => {
            older ??= this.#take(body, manager);
            if (older !== null) client.close();
          },
        },
      );
      if (leader !== null && leader.id !== manager.id) {
        this.#search.follow(leader);
        isFollower = true;
        return;
      }
      this.#search.onConnected();
      this.#dials.cancelSlow();
      this.#current = { manager, since: clock.monotonic() };
      this.#waiting.wake();
      this.#standby.maintain();
      this.#options.onState(`opened a session with ${manager.name}`);
      const stopBeating = this.#beat(client, id);
      const why = await new Promise<BeltError>((resolve) => client.onClose(resolve));
      stopBeating();
      this.#search.onSessionLost(manager);
      this.#lastError = why.message;
    } catch (error) {
      isFollower = isBeltError(error, 'no_quorum');
      if (older === null) throw error;
    } finally {
      this.#client = null;
      if (isFollower && standby !== undefined) this.#standby.keep(manager, client);
      else client.close();
      // That was no session: the pauses go on growing.
      if (older !== null) this.#search.resume(rounds);
    }
    if (older !== null) throw new BeltError('unreachable', older, { machine: manager.name });
  }

  /** Notes out, echoes in. */
  #beat(client: CallClient, id: number): () => void {
    const { clock } = this.#options;
    this.#heard = clock.monotonic();
    this.#beatMs = LIVENESS.beatMs;
    return startHeartbeats({
      clock,
      beatMs: () => this.#beatMs,
      lastMessageAt: () => this.#heard,
      sendHeartbeat: () => client.note(id, { version: this.#options.membership()?.version ?? 0 }),
      onTimeout: () => client.close(),
    });
  }

  /** Takes an event; why `manager` is none to follow, where it is stale. */
  #take(body: unknown, manager: ManagerAddress): string | null {
    this.#heard = this.#options.clock.monotonic();
    const event = v.safeParse(Event, body);
    if (!event.success) return null;
    const { changes, membership = this.#changed(changes) } = event.output;
    if (membership !== null) {
      const { epoch } = membership;
      if (epoch < this.#epoch)
        return `${manager.name} missed a rebuild of the cluster (cluster epoch ${this.#epoch}, manager epoch ${epoch})`;
      this.#told = membership;
      this.#options.onMembership(membership);
      this.#standby.maintain();
      if (changes === undefined || Object.keys(changes).some((field) => !CASUAL.has(field)))
        this.#client?.note(this.#session, { version: this.#options.membership()?.version ?? 0 });
    }
    this.#beatMs = event.output.beatMs ?? this.#beatMs;
    if (event.output.mesh !== undefined) this.#options.onMesh(event.output.mesh);
    if (event.output.metrics === true) this.#options.onMetrics?.();
    if (event.output.leader != null) this.#search.prefer(event.output.leader);
    return null;
  }

  #changed(changes: Readonly<Record<string, unknown>> | undefined): Membership | null {
    return changes === undefined || this.#told === null ? null : withChanges(this.#told, changes);
  }
}
