/** Decides which cloud disks have survived the loss of a cluster. A backup may be older than a disk. Pure. */
import type { CloudDisk } from '../disks/cloud.ts';
import { disksFor } from '../disks/keys.ts';
import { currentDisk, type DiskEntry } from '../disks/record.ts';

export type ListedDisk = CloudDisk & { readonly driver: string };

export interface ObservedDisks {
  /** The backup's record. */
  readonly saved: readonly DiskEntry[];
  /** What the clouds list. */
  readonly listed: readonly ListedDisk[];
  /** Why the disks of a driver are unknown. */
  readonly failures: ReadonlyMap<string, string>;
}

/** The volume's disks that may be newer than the backup, the newest first. */
export function survivingDisks(volume: string, { saved, listed }: ObservedDisks): ListedDisk[] {
  const since = currentDisk(volume, { disks: saved })?.key ?? '';
  const isOutdated = (key: string): boolean =>
    saved.some((one) => one.key === key && (one.state === 'retired' || one.state === 'filled'));
  return disksFor(volume, listed).filter(({ key }) => key >= since && !isOutdated(key));
}

/** The record for the restored cluster. An incomplete disk is left out, because it may have been used since. */
export function restoredDiskRecord(disks: ObservedDisks): DiskEntry[] {
  return disks.saved
    .filter(({ state }) => state === 'current' || state === 'retired')
    .map((disk) => {
      const hasSuccessor = survivingDisks(disk.volume, disks).some(({ key }) => key > disk.key);
      return { ...disk, state: hasSuccessor ? 'retired' : disk.state, node: null };
    });
}
