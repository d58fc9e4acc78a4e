/** Schedules backups on the leader, picks the manager and records results. A new leader resumes from the state. */
import { randomUUID } from 'node:crypto';

import { asBeltError, isBeltError } from '../../errors.ts';
import type { Clock } from '../../concurrency/clock.ts';
import type { Engine } from '../engine/engine.ts';
import type { RaftGroup } from '../member/group.ts';
import type { Log } from '../ports.ts';
import type { CallParams, CallResult, CheckedParams } from '../protocol/calls.ts';
import type { ManagerAddress } from '../../schemas/shapes.ts';
import {
  isDue,
  storeBackupHistory,
  storeSchedule,
  type StoredSchedule,
  storedSchedule,
  type BackupHistory,
  backupHistory,
  nextName,
  STORE_KEY,
  surplus,
  securityFingerprint,
} from '../store/backup-schedule.ts';
import type { Sealer } from '../store/sealer.ts';
import type { Write } from './cluster-calls.ts';
import { managerAddresses } from './view.ts';

export interface BackupSchedulerOptions {
  readonly group: RaftGroup;
  readonly clock: Clock;
  readonly log: Log;
  readonly engine: Engine;
  readonly sealer: Sealer;
  /** Whether a manager is reachable. */
  readonly reachable: (id: string) => boolean;
  /** Asks a manager, possibly this one, to start a backup or report its progress. */
  readonly requestBackup: (
    manager: ManagerAddress,
    request: CallParams<'member.backup'>,
  ) => Promise<CallResult<'member.backup'>>;
}

/**
 * In ms: the poll interval, how long a changed manager set must be stable to trigger a backup, the retry delay (doubled
 * up to the maximum), and how long an unreachable manager may still be working.
 */
const TIMING_MS = {
  poll: 1_000,
  settled: 10_000,
  retry: 15_000,
  retryMax: 900_000,
  unreachable: 60_000,
  nodes: 5_000,
} as const;

/** How many names of incomplete backups are kept, so that the next successful backup can delete them. */
const STRAY_MAX = 20;

interface Job {
  readonly name: string;
  readonly by: ManagerAddress;
  readonly request: CallParams<'member.backup'>;
  readonly after: string;
  /** When the manager last answered, monotonic ms. */
  lastResponseAt: number;
}

export class BackupScheduler {
  readonly #options: BackupSchedulerOptions;
  #job: Job | null = null;
  #nextAt = 0;
  #failures = 0;
  /** The last {@link securityFingerprint} observed, and when it was first observed, in monotonic ms. */
  #seen = { after: '', since: 0 };
  /** The manager that failed last. */
  #failed: string | null = null;

  constructor(options: BackupSchedulerOptions) {
    this.#options = options;
  }

  /** Sets or removes the schedule. A backup is due at once, since only that verifies the destinations and key. */
  async schedule({ schedule, key }: CheckedParams<'backups.schedule'>, { request, first }: Write) {
    const { group, sealer } = this.#options;
    const encrypted = key === null ? null : sealer.seal(STORE_KEY, JSON.stringify(key));
    const changes = [
      storeSchedule(schedule === null ? null : { ...schedule, key: encrypted }),
      storeBackupHistory({ ...backupHistory(group.state.tables), problem: null, first: true }),
    ];
    await group.write(request, { type: 'all', changes }, first);
    [this.#job, this.#nextAt, this.#failures, this.#failed] = [null, 0, 0, null];
    return { changed: true };
  }

  /** Replaces the CA, configuration and machines that each backup includes. The store's key stays. */
  async reseal({ left, backUp }: CheckedParams<'backups.reseal'>, { request, first }: Write) {
    const { group } = this.#options;
    const kept = storedSchedule(group.state.tables);
    if (kept === null) return { schedule: null };
    if (left !== undefined) {
      const due = backUp ? [storeBackupHistory({ ...backupHistory(group.state.tables), first: true })] : [];
      await group.write(request, { type: 'all', changes: [storeSchedule({ ...kept, left }), ...due] }, first);
      if (backUp) [this.#job, this.#nextAt] = [null, 0];
    }
    const { key: _key, left: _left, ...schedule } = kept;
    return { schedule };
  }

  /** Runs at most one step. Always returns false, because no other work depends on the result. */
  async work(): Promise<boolean> {
    const { group, clock } = this.#options;
    const { tables } = group.state;
    const schedule = storedSchedule(tables);
    const now = clock.monotonic();
    if (schedule === null) this.#job = null;
    if (schedule === null || now < this.#nextAt) return false;
    this.#nextAt = now + TIMING_MS.poll;
    const after = securityFingerprint(tables);
    if (this.#job === null) {
      if (this.#seen.after !== after) this.#seen = { after, since: now };
      const history = backupHistory(tables);
      const isSettled = now - this.#seen.since >= TIMING_MS.settled;
      if (!isDue(schedule, history, isSettled ? after : (history.good[0]?.after ?? after), clock.now())) return false;
      this.#job = await this.#begin(schedule, after);
    }
    if (this.#job !== null) await this.#pollJob(this.#job);
    return false;
  }

  /** Prepares a backup. Its name is recorded first, so that another leader can clean up after this attempt. */
  async #begin(schedule: StoredSchedule, after: string): Promise<Job | null> {
    const { group, clock } = this.#options;
    const by = await this.#choose(schedule.places.flatMap(({ nodes }) => nodes));
    if (by === null) {
      await this.#fail('no manager that can create a backup is reachable');
      return null;
    }
    const history = backupHistory(group.state.tables);
    const name = nextName(history, clock.now());
    const { stray = [] } = history;
    await this.#write({ ...history, stray: [...stray, name].slice(-STRAY_MAX) });
    const request = { name, index: group.state.index, drop: surplus(schedule, history), stray: [...stray] };
    return { name, by, request, after, lastResponseAt: clock.monotonic() };
  }

  async #pollJob(job: Job): Promise<void> {
    const { group, clock, requestBackup } = this.#options;
    try {
      const { state, bytes, says } = await requestBackup(job.by, job.request);
      // The job belongs to a schedule that has been replaced or removed.
      if (this.#job !== job) return;
      job.lastResponseAt = clock.monotonic();
      if (state === 'working') return;
      if (state === 'failed') return void (await this.#fail(`${job.by.name}: ${says}`));
      const { good } = backupHistory(group.state.tables);
      const one = { name: job.name, at: clock.now(), bytes, by: job.by.name, after: job.after };
      const kept = good.filter(({ name }) => !job.request.drop.includes(name));
      [this.#job, this.#failures, this.#failed] = [null, 0, null];
      const left = says === '' ? {} : { problem: `${job.by.name}: ${says}`, stray: job.request.drop.slice(-STRAY_MAX) };
      await this.#write({ good: [one, ...kept], problem: null, ...left });
    } catch (error) {
      if (this.#job !== job) return;
      const { message } = asBeltError(error);
      const isGone =
        clock.monotonic() - job.lastResponseAt > TIMING_MS.unreachable || (isBeltError(error) && !error.retryable);
      if (isGone) await this.#fail(`${job.by.name}: ${message}`);
    }
  }

  async #fail(problem: string): Promise<false> {
    const { group, clock, log } = this.#options;
    this.#failed = this.#job?.by.id ?? null;
    this.#job = null;
    this.#failures += 1;
    this.#nextAt = clock.monotonic() + Math.min(TIMING_MS.retry * 2 ** (this.#failures - 1), TIMING_MS.retryMax);
    const history = backupHistory(group.state.tables);
    if (history.problem === problem) return false;
    log(`backup: ${problem}`);
    const truncated = problem.slice(0, 2000);
    await this.#write({ ...history, problem: truncated });
    return false;
  }

  async #write(history: BackupHistory): Promise<void> {
    await this.#options.group.write(randomUUID(), storeBackupHistory(history));
  }

  /**
   * Prefers a manager that leads neither belt nor Swarm, and not the previous one. Its engine is frozen for at most
   * three seconds, which causes no election.
   */
  async #choose(only: readonly string[]): Promise<ManagerAddress | null> {
    const { group, reachable, engine } = this.#options;
    const { nodes } = group.state.tables;
    const list =
      engine.kind === 'docker' ? await engine.nodes(AbortSignal.timeout(TIMING_MS.nodes)).catch(() => []) : [];
    const dockerLeader = list.find(({ reachability }) => reachability === 'leader')?.id ?? null;
    const [last] = backupHistory(group.state.tables).good;
    const cost = ({ id, name }: ManagerAddress): number =>
      (id === this.#failed ? 8 : 0) +
      (dockerLeader !== null && nodes.get(id)?.dockerId === dockerLeader ? 4 : 0) +
      (id === group.id ? 2 : 0) +
      (name === last?.by ? 1 : 0);
    const eligible = managerAddresses(group.state, group.status()).filter(
      ({ id, name }) => reachable(id) && (only.length === 0 || only.includes(name)),
    );
    return eligible.toSorted((a, b) => cost(a) - cost(b))[0] ?? null;
  }
}
