/** The host's mounts, and the folders that a node must be able to write. */
import { existsSync, readFileSync, realpathSync } from 'node:fs';

import { type Mount, parseMounts } from '../../planning/volumes/mount-info.ts';

export interface HostMount extends Mount {
  readonly isReadOnly: boolean;
}

/** Where new installations of Docker Engine 29 store images, whatever `data-root` is. */
export const CONTAINERD_ROOT = '/var/lib/containerd';

/** After an error, newer kernels keep ext4 mounted `rw`, and add one of the other words. */
const UNWRITABLE = ['ro', 'emergency_ro', 'shutdown'];

const readTable = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '');

/** Sorted by the length of the mount point. The agent's sandbox mounts everything read-only, so it reads init's table. */
export function hostMounts(read: (file: string) => string = readTable): HostMount[] {
  const ofInit = read('/proc/1/mountinfo');
  const isReadOnly = ({ options, mountOptions }: Mount): boolean =>
    options.some((option) => UNWRITABLE.includes(option)) || (ofInit !== '' && mountOptions.includes('ro'));

  return parseMounts(ofInit || read('/proc/self/mountinfo'))
    .map((mount) => ({ ...mount, isReadOnly: isReadOnly(mount) }))
    .sort((a, b) => a.mountpoint.length - b.mountpoint.length);
}

export const holds = ({ mountpoint }: Mount, folder: string): boolean =>
  `${folder}/`.startsWith(mountpoint.replace(/\/?$/, '/'));

/** The folders that exist, with their links resolved. */
export const realFolders = (folders: readonly string[]): string[] =>
  folders.filter((folder) => existsSync(folder)).map((folder) => realpathSync(folder));
