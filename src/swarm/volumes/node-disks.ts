/** Cloud disks as a node sees them (templates/volumes/disk.sh). Every function is idempotent. */
import type { DiskEntry } from '../../planning/disks/record.ts';
import type { NodeVolumes } from './node-volumes.ts';
import { renderShell } from '../../files/template.ts';

type Disk = Pick<DiskEntry, 'key' | 'volume' | 'stack'>;

function run(node: NodeVolumes, verb: string, { key, volume }: Disk, ...words: readonly string[]): Promise<string> {
  const script = renderShell('volumes/disk.sh');
  return node.run(`${verb} the disk of volume ${volume}`, [`${verb}_disk`, key, ...words], { script });
}

const seconds = (ms: number): string => String(Math.ceil(ms / 1000));

/** Where belt mounts a disk while it fills it. */
export const diskPath = ({ key }: Disk): string => `/run/belt-disks/${key}`;

/** Throws `refused` unless the device is blank, or already has this disk's file system. */
export async function formatDisk(node: NodeVolumes, disk: Disk, devices: readonly string[]): Promise<void> {
  await run(node, 'format', disk, ...devices);
}

/** Waits for the device. Returns whether {@link completeDisk} has marked it. A disk that may be blank requires `devices`. */
export async function isCompleteDisk(node: NodeVolumes, disk: Disk, devices: readonly string[] = []): Promise<boolean> {
  return (await run(node, 'open', disk, ...devices)).trim() === 'complete';
}

/** Empties and mounts an incomplete disk. Throws `disk` if `kb` do not fit. */
export async function clearDisk(node: NodeVolumes, disk: Disk, kb: number): Promise<void> {
  await run(node, 'clear', disk, String(kb));
}

export async function completeDisk(node: NodeVolumes, disk: Disk): Promise<void> {
  await run(node, 'complete', disk);
}

/** Makes the volume mount the disk. The node's own data under that name is kept as `keepAs`. */
export async function defineDisk(node: NodeVolumes, disk: Disk, keepAs: string, timeoutMs: number): Promise<void> {
  await run(node, 'define', disk, disk.volume, disk.stack, keepAs, seconds(timeoutMs));
}

/** Throws `locked` if a container or process still uses the disk after `timeoutMs`. */
export async function releaseDisk(node: NodeVolumes, disk: Disk, timeoutMs: number): Promise<void> {
  await run(node, 'release', disk, disk.volume, seconds(timeoutMs));
}

/** Throws `locked` if the node can only grow an idle file system, and a container still uses it after `timeoutMs`. */
export async function growFileSystem(node: NodeVolumes, disk: Disk, sizeGb: number, timeoutMs: number): Promise<void> {
  await run(node, 'grow', disk, String(sizeGb), disk.volume, seconds(timeoutMs));
}
