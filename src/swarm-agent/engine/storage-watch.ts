/** Periodically measures a manager's state size and free space, because Docker and the agent stop on a full disk. */
import { readdir, stat, statfs } from 'node:fs/promises';
import path from 'node:path';

import type { Clock } from '../../concurrency/clock.ts';
import { type Disk, faultOf, inodesOf, isAlmostFull, worstDisk } from '../../planning/images/disk-space.ts';
import { type AgentProblem, agentProblem } from '../../schemas/agent-problem.ts';
import { CONTAINERD_ROOT, holds, hostMounts, realFolders } from './host-mounts.ts';

/** One measurement of the worst disk that holds Docker's data, containerd's images or the agent's state, in bytes. */
export interface StorageSample extends Disk {
  /** The size of Docker's Swarm directory. Null if there is none. */
  readonly swarm: number | null;
  /** That directory's growth in the last day, or since the agent started. */
  readonly grown: number;
  /** Snapshots that Docker's managers took in the last hour: each follows ten thousand changes. */
  readonly snapshots: number;
  /** The size of the container logs, if the disk is low. Docker's API does not report it. */
  readonly logs?: number | undefined;
}

interface Sample {
  readonly at: number;
  readonly swarm: number;
  /** The newest snapshot's name. */
  readonly snapshot: string;
}

/** The measurement interval, and the windows for counting growth and snapshots, in ms. */
const TIMING_MS = { interval: 60_000, day: 86_400_000, hour: 3_600_000 } as const;
/** Enough for one day of periodic samples. */
const SAMPLES_MAX = 1_500;
const FILES_MAX = 10_000;
const MB = 1024 * 1024;
/** Docker allocates two log files of 64 MB when a manager starts, and more as it rotates them. That is no trend. */
const NEW_SWARM_BYTES = 256 * MB;

/** The current and rotated files of the log drivers `json-file` and `local`. */
const LOG_FILE = /\.log(\.\d+)?(\.gz)?$/;

/** Measures the directories that exist. Rejects if there is none, or if one cannot be queried. */
async function worstDiskOf(folders: readonly string[]): Promise<Disk> {
  const mounts = hostMounts();
  const disks: Disk[] = [];
  for (const folder of realFolders(folders)) {
    const { bavail, blocks, bsize, ffree, files } = await statfs(folder);
    const isReadOnly = mounts.findLast((mount) => holds(mount, folder))?.isReadOnly;
    disks.push({ free: bavail * bsize, size: blocks * bsize, inodes: inodesOf(ffree, files), isReadOnly });
  }

  const worst = worstDisk(disks);
  if (worst === undefined) throw new Error(`${folders.join(', ')} not found`);
  return worst;
}

const mb = (bytes: number): string =>
  bytes >= 10 * 1024 * MB ? `${Math.round(bytes / MB / 1024)} GB` : `${Math.round(bytes / MB)} MB`;

function diskWarnings(disk: Disk): AgentProblem[] {
  const fault = faultOf(disk);
  if (fault === null) return [];
  if (fault === 'read-only')
    return [agentProblem('read-only-disk', 'its disk is read-only. For the cause, run: journalctl --dmesg')];

  const left =
    fault === 'space' ? `${mb(disk.free)} of ${mb(disk.size)}` : `${disk.inodes?.free} of ${disk.inodes?.total} inodes`;
  const message = `low disk space (${left} free); managers stop when the disk is full. To free space, run: docker system prune`;
  return [agentProblem('low-disk-space', message)];
}

/** Returns a warning and a remedy for each imminent storage problem. Pure. */
export function storageWarnings(sample: StorageSample, name: string): AgentProblem[] {
  const { free, swarm, grown, snapshots } = sample;
  const recreate = `If there are other managers, recreate it with: belt swarm replace ${name} ${name}`;
  const daysLeft = grown > 0 ? free / grown : Infinity;
  return [
    ...diskWarnings(sample),
    ...(swarm !== null && swarm > 1024 * MB
      ? [agentProblem('swarm-size', `Docker's Swarm directory uses ${mb(swarm)}. ${recreate}`)]
      : []),
    ...(grown > NEW_SWARM_BYTES && daysLeft < 14
      ? [
          agentProblem(
            'swarm-growth',
            `Docker's Swarm directory grows by ${mb(grown)} a day and will fill the disk in ${Math.floor(daysLeft)} days. ${recreate}`,
          ),
        ]
      : []),
    ...(snapshots > 20
      ? [
          agentProblem(
            'snapshots',
            `the Swarm managers wrote ${snapshots} snapshots in an hour, which suggests a service in a restart loop (see belt docker service ls)`,
          ),
        ]
      : []),
  ];
}

export class StorageWatch {
  readonly #clock: Clock;
  readonly #dataRoot: () => string;
  readonly #state: string;
  #samples: Sample[] = [];
  #last: StorageSample | null = null;
  #dueAt = 0;

  /** `dataRoot`: where the engine keeps its data, empty without one; `state`: the agent's own folder. */
  constructor(clock: Clock, dataRoot: () => string, state: string) {
    this.#clock = clock;
    this.#dataRoot = dataRoot;
    this.#state = state;
  }

  /** Returns the last measurement, or null if it has failed or not ended. Refreshes a stale measurement in the background. */
  last(): StorageSample | null {
    if (this.#clock.monotonic() >= this.#dueAt) {
      this.#dueAt = this.#clock.monotonic() + TIMING_MS.interval;
      void this.measure().catch(() => {
        this.#last = null;
      });
    }
    return this.#last;
  }

  /** Takes a measurement. Rejects if the disk cannot be queried. */
  async measure(): Promise<StorageSample> {
    const root = this.#dataRoot();
    const disk = await worstDiskOf(root === '' ? [this.#state] : [this.#state, root, CONTAINERD_ROOT]);
    const now = this.#clock.monotonic();
    const swarm = root === '' ? null : await sizeOf(path.join(root, 'swarm'));
    if (swarm !== null) {
      this.#samples.push({ at: now, swarm: swarm.bytes, snapshot: swarm.snapshot });
      this.#samples = this.#samples.filter(({ at }) => now - at <= TIMING_MS.day).slice(-SAMPLES_MAX);
    }
    const recent = this.#samples.filter(({ at }) => now - at <= TIMING_MS.hour);
    const logs = root !== '' && isAlmostFull(disk) ? await sizeOf(path.join(root, 'containers'), LOG_FILE) : null;
    this.#last = {
      ...disk,
      ...(logs && { logs: logs.bytes }),
      swarm: swarm?.bytes ?? null,
      grown: Math.max(0, (swarm?.bytes ?? 0) - (this.#samples[0]?.swarm ?? 0)),
      snapshots: recent.filter(({ snapshot }, at) => at > 0 && snapshot !== recent[at - 1]?.snapshot).length,
    };
    return this.#last;
  }
}

/** Returns a directory's total size in bytes and the name of Docker's newest snapshot in it. Null if it is missing. */
async function sizeOf(
  folder: string,
  only?: RegExp,
): Promise<{ readonly bytes: number; readonly snapshot: string } | null> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true }).catch(() => null);
  if (entries === null) return null;
  const files = entries.filter((entry) => entry.isFile() && (only?.test(entry.name) ?? true)).slice(0, FILES_MAX);
  let bytes = 0;
  for (const { parentPath, name } of files)
    bytes += await stat(path.join(parentPath, name)).then(
      ({ size }) => size,
      () => 0,
    );
  const snapshots = files.map(({ name }) => name).filter((name) => name.endsWith('.snap'));
  return { bytes, snapshot: snapshots.sort().at(-1) ?? '' };
}
