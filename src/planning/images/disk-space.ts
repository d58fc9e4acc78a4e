/** When a node's disk is short of space. Everything that reports or relieves that uses these rules. Pure. */

const GIB = 1024 ** 3;

/** In bytes. Null if the node has not reported it. */
type Disk = { readonly free: number; readonly size: number } | null;

/** The controller removes unused images from such a disk. */
export const isUnderPressure = (disk: Disk): boolean =>
  disk !== null && disk.free < Math.min(0.15 * disk.size, 10 * GIB);

/** The problem `disk/NAME`. */
export const isAlmostFull = (disk: Disk): boolean => disk !== null && disk.free < Math.min(0.1 * disk.size, 2 * GIB);
