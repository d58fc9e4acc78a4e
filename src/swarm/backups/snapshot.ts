/**
 * Crash-consistent restic snapshots without a second copy on the node's disk. The data is saved while it is in use.
 * Whatever changed meanwhile is saved again while its containers are paused.
 */
import { forEach } from '../../concurrency/fan-out.ts';
import { together } from '../../concurrency/together.ts';
import { BeltError, failureIn } from '../../errors.ts';
import type { Chunks } from '../../files/object-streams.ts';
import type { DataLock } from '../volumes/data-lock.ts';
import { type ResticRun, runRestic, type ScriptRunner } from './relay.ts';
import type { Repository, RestRequest } from './repository.ts';
import { formatBytes } from '../../range/bytes.ts';

export interface SnapshotTarget {
  /** A volume or a path. */
  readonly source: string;
  readonly repository: Repository;
  readonly password: string;
  /** The snapshot whose unchanged files are not read again. Updated by each pass. */
  snapshot: string | null;
  /** Whether files changed during the last pass without a pause. */
  hasChanged?: boolean;
  /** Set if the last pass failed. */
  failure?: BeltError | undefined;
}

export interface SnapshotOptions {
  readonly tag: string;
  readonly pauses: boolean;
  /** How many targets a live pass saves at once. Default: 1. */
  readonly slots?: number;
  readonly report: (note: string) => void;
}

/** Live passes are repeated while they shrink more than this many kB of changes by half. */
const LIVE = { passes: 4, kb: 64 * 1024 } as const;
/** For each attempt, how long one request to the destination may take before the containers are unpaused, ms. */
const STALL_MS = [5_000, 15_000, 60_000] as const;
const PAUSE_MS_MAX = 1_800_000;
/** Any request but restic's connection test, which has a short time limit, and those for `config`. */
const REPOSITORY_CONTENT = /^\/\w+\//;

export class ResticSnapshot {
  /** The longest pause, ms. */
  pausedMs = 0;
  readonly #node: ScriptRunner;
  readonly #lock: DataLock;
  readonly #options: SnapshotOptions;

  constructor(node: ScriptRunner, lock: DataLock, options: SnapshotOptions) {
    [this.#node, this.#lock, this.#options] = [node, lock, options];
  }

  /** Sets `snapshot` or `failure` of each target. Throws if the targets could not be saved at one moment. */
  async take(targets: readonly SnapshotTarget[]): Promise<void> {
    for (const stallMs of STALL_MS) {
      const changed = await this.#saveLive(targets);
      for (const target of targets) target.hasChanged = changed.includes(target);
      if (changed.length === 0 || !this.#options.pauses) return;
      if (await this.#savePaused(changed, targets, stallMs)) return;
    }
    throw new BeltError(
      'failed',
      'Each attempt to pause the containers was cut short by a slow destination or a new container',
    );
  }

  /** Returns the targets that have changed since the last pass began. */
  async #saveLive(targets: readonly SnapshotTarget[]): Promise<SnapshotTarget[]> {
    for (let [pass, before] = [1, Number.POSITIVE_INFINITY]; ; pass += 1) {
      const changes = await this.#livePass(targets);
      const kb = [...changes.values()].reduce((sum, one) => sum + one, 0);
      // restic also fails if a file vanishes under it, which the next pass corrects.
      const changed = targets.filter((one) => changes.has(one.source) && mayRepeat(one));
      const isSettled = this.#options.pauses
        ? kb <= LIVE.kb || kb > before / 2
        : changed.every(({ failure }) => !failure);
      if (isSettled || changed.length === 0 || pass === LIVE.passes) return changed;
      before = kb;
    }
  }

  /**
   * Returns what has changed while restic was reading. restic starts while the mark is set, because it reads no data
   * without its key and index. It has read everything when it writes the snapshot, so the changes are listed then.
   */
  async #livePass(targets: readonly SnapshotTarget[]): Promise<Map<string, number>> {
    const marked = this.#lock.mark();
    const unread = new Set(targets);
    let changes: Promise<Map<string, number>> | undefined;

    const save = (target: SnapshotTarget): Promise<void> =>
      this.#save(target, async (request, answer) => {
        if (REPOSITORY_CONTENT.test(request.path)) await marked;
        if (writesSnapshot(request) && unread.delete(target) && unread.size === 0) {
          changes = this.#lock.changes();
          changes.catch(() => undefined);
        }
        return answer();
      });
    await together(marked, forEach(targets, this.#options.slots ?? 1, save));
    return changes ?? this.#lock.changes();
  }

  /** The pause starts when restic has derived its key, and ends when it has read everything. False if it was cut short. */
  async #savePaused(
    changed: readonly SnapshotTarget[],
    all: readonly SnapshotTarget[],
    stallMs: number,
  ): Promise<boolean> {
    const queue = [...changed];
    let paused: Promise<void> | undefined;
    let resumed: Promise<boolean> | undefined;
    let [since, isCutShort] = [0, false];
    const pause = async (): Promise<void> => {
      since = performance.now();
      const changes = await this.#lock.pause();
      for (const one of all) if (changes.has(one.source) && mayRepeat(one) && !changed.includes(one)) queue.push(one);
    };
    const resume = (): Promise<boolean> => {
      resumed ??= this.#lock.resume().finally(() => {
        this.pausedMs = Math.max(this.pausedMs, Math.round(performance.now() - since));
      });
      return resumed;
    };
    const cutShort = (): void => {
      if (paused === undefined || resumed !== undefined) return;
      isCutShort = true;
      resume().catch(() => undefined);
    };
    const around: ResticRun['around'] = async (request, answer) => {
      if (request.path === '/index/') paused ??= pause();
      await paused;
      if (writesSnapshot(request) && queue.length === 0) await resume();
      const stall = setTimeout(cutShort, stallMs);
      const reply = await answer().finally(() => clearTimeout(stall));
      return reply.body === undefined ? reply : { ...reply, body: watched(reply.body, stallMs, cutShort) };
    };
    const limit = setTimeout(cutShort, PAUSE_MS_MAX);
    try {
      for (let target = queue.shift(); target !== undefined; target = queue.shift()) await this.#save(target, around);
    } finally {
      clearTimeout(limit);
    }
    if (paused === undefined) return changed.length === all.length && all.every(({ failure }) => failure);
    return (await resume()) && !isCutShort;
  }

  async #save(target: SnapshotTarget, around: NonNullable<ResticRun['around']>): Promise<void> {
    const { source, repository, password, snapshot: parent } = target;
    const { tag, report, pauses } = this.#options;
    const session = { repository, password, access: 'append' } as const;
    const known = repository.added.length;
    try {
      if (!repository.files.has('config')) {
        // restic refuses to initialize a repository that has the key of an interrupted attempt.
        for (const file of repository.files.keys()) if (file.startsWith('keys/')) await repository.remove(file);
        await runRestic(this.#node, { ...session, action: 'create a restic repository', words: ['restic_init'] });
      }
      await runRestic(this.#node, {
        ...session,
        action: 'run restic',
        words: ['restic_backup', source, tag, parent ?? '', pauses ? '' : 'live'],
        around: (request, answer) => {
          report(`saving ${source}: ${formatBytes(repository.addedBytes)} added`);
          return around(request, answer);
        },
      });
      target.failure = undefined;
    } catch (error) {
      target.failure = failureIn(error);
    }
    const written = repository.added.slice(known).findLast((file) => file.startsWith('snapshots/'));
    if (written === undefined) target.failure ??= new BeltError('failed', 'restic saved no snapshot');
    else target.snapshot = written.slice(-64);
  }
}

const writesSnapshot = ({ method, path }: RestRequest): boolean => method === 'POST' && path.startsWith('/snapshots/');

const mayRepeat = ({ failure }: SnapshotTarget): boolean => failure === undefined || failure.code === 'remote_command';

/** A download only starts when it is read, so it requires a timer of its own. */
async function* watched(body: Chunks, ms: number, onLate: () => void): AsyncGenerator<Uint8Array> {
  const timer = setTimeout(onLate, ms);
  try {
    yield* body;
  } finally {
    clearTimeout(timer);
  }
}
