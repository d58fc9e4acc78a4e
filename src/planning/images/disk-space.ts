/** Whether a node's disk can still be written. Everything that reports or relieves a disk uses these rules. Pure. */
import { quotation } from '../../hint.ts';

const GIB = 1024 ** 3;

export interface Disk {
  /** The bytes that `df` calls available. Blocks that are reserved for root are not free. */
  readonly free: number;
  readonly size: number;
  /** Absent if the file system has no limit, or the agent does not report it. */
  readonly inodes?: { readonly free: number; readonly total: number } | undefined;
  readonly isReadOnly?: boolean | undefined;
  /** The mount point of a disk that only holds the data of services. Removing images frees nothing there. */
  readonly dataPath?: string | undefined;
}

export type DiskFault = 'read-only' | 'space' | 'inodes';

/** A disk is short of something once it has less than the share, and also less than the amount. */
interface Limits {
  readonly share: number;
  readonly bytes: number;
  readonly inodes: number;
}

const PRESSURE: Limits = { share: 0.15, bytes: 10 * GIB, inodes: 250_000 };
const ALMOST_FULL: Limits = { share: 0.1, bytes: 2 * GIB, inodes: 50_000 };

function shortageOf({ free, size, inodes }: Disk, limits: Limits): DiskFault | null {
  if (free < Math.min(limits.share * size, limits.bytes)) return 'space';
  return inodes !== undefined && inodes.free < Math.min(limits.share * inodes.total, limits.inodes) ? 'inodes' : null;
}

/** btrfs reports no inodes, and some other file systems without a limit report 2^64. */
export const inodesOf = (free: number, total: number): Disk['inodes'] =>
  total > 0 && Number.isSafeInteger(total) && Number.isSafeInteger(free) ? { free, total } : undefined;

/** The problem `disk/NAME`. */
export const faultOf = (disk: Disk): DiskFault | null =>
  disk.isReadOnly ? 'read-only' : shortageOf(disk, ALMOST_FULL);

/** The controller removes unused images from such a disk. Nothing can be removed from a read-only one. */
export const isUnderPressure = (disk: Disk | null): boolean =>
  disk !== null && !disk.isReadOnly && shortageOf(disk, PRESSURE) !== null;

export const isAlmostFull = (disk: Disk | null): boolean => disk !== null && shortageOf(disk, ALMOST_FULL) !== null;

/** The disk that most requires attention. */
export function worstDisk<T extends Disk>(disks: readonly T[]): T | undefined {
  const rank = (disk: Disk): number =>
    [disk.isReadOnly, isAlmostFull(disk), isUnderPressure(disk), true].findIndex(Boolean);
  return disks.toSorted((a, b) => rank(a) - rank(b) || a.free - b.free)[0];
}

/** Null for a disk without a fault. */
export function describeFault(node: string, disk: Disk): string | null {
  const fault = faultOf(disk);
  if (fault === null) return null;

  const subject =
    disk.dataPath === undefined ? `The disk of ${node}` : `The data disk ${quotation(disk.dataPath)} of ${node}`;
  if (fault === 'read-only') return `${subject} is read-only`;
  const inodes = fault === 'inodes' ? ` (${disk.inodes?.free} of ${disk.inodes?.total} inodes free)` : '';
  return `${subject} is almost full${inodes}`;
}
