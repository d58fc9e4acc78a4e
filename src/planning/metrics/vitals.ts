/** Reads a node's disks and clock from its metrics. Pure. */
import { type Disk, inodesOf } from '../images/disk-space.ts';
import type { Metric } from './exposition.ts';

export interface Vitals {
  /** The disks that Docker, the agent and services write. `used` is in bytes, as in `df`. Empty if the node reports none. */
  readonly disks: readonly (Disk & { readonly used?: number })[];
  /** How far the node's clock is ahead of this computer's at least, or behind if negative. */
  readonly clockOffsetMs: number | null;
}

const CLOCK_TOLERANCE_MS = 60_000;

type Samples = (name: string) => Metric['samples'];

function diskAt(samples: Samples, mountpoint: string | undefined): Vitals['disks'] {
  const value = (name: string): number | undefined =>
    samples(`node_filesystem_${name}`).find(({ labels }) => labels['mountpoint'] === mountpoint)?.value;
  const size = value('size_bytes');
  const unused = value('free_bytes');
  const free = value('avail_bytes') ?? unused;
  const isReadOnly = value('readonly') === 1;
  // The agent cannot measure a file system that its sandbox does not have.
  if (free === undefined || size === undefined) return isReadOnly ? [{ free: 0, size: 0, isReadOnly }] : [];

  const inodes = inodesOf(value('files_free') ?? 0, value('files') ?? 0);
  return [{ free, size, used: size - (unused ?? free), inodes, isReadOnly }];
}

function disksOf(samples: Samples): Vitals['disks'] {
  const used = samples('belt_used_filesystem_info');
  if (used.length > 0)
    return used.flatMap(({ labels: { mountpoint, writer } }) =>
      diskAt(samples, mountpoint).map((disk) => (writer === 'services' ? { ...disk, dataPath: mountpoint } : disk)),
    );

  // An agent of 0.9.0 only names Docker's disk. A read-only root is always full, so the root counts only if the agent
  // finds a disk that it uses as full.
  const data = diskAt(samples, samples('belt_data_filesystem_info')[0]?.labels['mountpoint']);
  const agentFree = samples('belt_disk_free_bytes')[0]?.value;
  if (agentFree === undefined) return data;
  return [...data, ...diskAt(samples, '/').map(({ free, size }) => ({ free: Math.max(free, agentFree), size }))];
}

/** The node has collected `metrics` between the times `from` and `to`. */
export function vitalsOf(metrics: readonly Metric[], from: number, to: number): Vitals {
  const samples: Samples = (name) => metrics.find((one) => one.name === name)?.samples ?? [];
  const time = 1000 * (samples('node_time_seconds')[0]?.value ?? Number.NaN);
  const clockOffsetMs = Number.isFinite(time) ? time - Math.min(to, Math.max(from, time)) : null;
  return { disks: disksOf(samples), clockOffsetMs };
}

/** The clocks that differ from the median, with their difference. This computer's clock counts, and decides a tie. */
export function wrongClocks(nodes: ReadonlyMap<string, Vitals>): [name: string, offsetMs: number][] {
  const offsets = [0, ...[...nodes.values()].flatMap(({ clockOffsetMs }) => clockOffsetMs ?? [])].sort((a, b) => a - b);
  const middle = offsets.slice((offsets.length - 1) >> 1, (offsets.length >> 1) + 1);
  const [median = 0] = middle.sort((a, b) => Math.abs(a) - Math.abs(b));

  return [...nodes]
    .map(([name, { clockOffsetMs }]): [string, number] => [name, (clockOffsetMs ?? median) - median])
    .filter(([, offsetMs]) => Math.abs(offsetMs) > CLOCK_TOLERANCE_MS);
}
