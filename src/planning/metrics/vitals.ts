/** Reads a node's disks and clock from its metrics. Pure. */
import type { Metric } from './exposition.ts';

export interface Vitals {
  /** Docker's disk and the root disk, in bytes. Empty if the node reports neither. */
  readonly disks: readonly { readonly free: number; readonly size: number }[];
  /** How far the node's clock is ahead of this computer's at least, or behind if negative. */
  readonly clockOffsetMs: number | null;
}

const CLOCK_TOLERANCE_MS = 60_000;

/** The node has collected `metrics` between the times `from` and `to`. */
export function vitalsOf(metrics: readonly Metric[], from: number, to: number): Vitals {
  const samples = (name: string): Metric['samples'] => metrics.find((one) => one.name === name)?.samples ?? [];
  const diskAt = (mountpoint: string | undefined, freeAtLeast: number): Vitals['disks'] => {
    const bytes = (kind: string): number | undefined =>
      samples(`node_filesystem_${kind}_bytes`).find(({ labels }) => labels['mountpoint'] === mountpoint)?.value;
    const free = bytes('avail') ?? bytes('free');
    const size = bytes('size');
    return free === undefined || size === undefined ? [] : [{ free: Math.max(free, freeAtLeast), size }];
  };

  const data = diskAt(samples('belt_data_filesystem_info')[0]?.labels['mountpoint'], 0);
  // A read-only root is always full, so the root counts only if the agent finds a disk that it uses as full.
  const agentFree = samples('belt_disk_free_bytes')[0]?.value;
  const root = agentFree === undefined ? [] : diskAt('/', agentFree);

  const time = 1000 * (samples('node_time_seconds')[0]?.value ?? Number.NaN);
  const clockOffsetMs = Number.isFinite(time) ? time - Math.min(to, Math.max(from, time)) : null;
  return { disks: [...data, ...root], clockOffsetMs };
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
