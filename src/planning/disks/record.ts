/** The record of cloud disks. It adds to the data record which disk holds a volume. Pure. */
import * as v from 'valibot';

import { DISK_KEY } from './keys.ts';
import type { CloudDisk } from './cloud.ts';

export const DISKS_RECORD = 'disks';

const Name = v.pipe(v.string(), v.regex(/^[a-zA-Z0-9][\w.-]{0,239}$/));
const SizeGb = v.pipe(v.number(), v.safeInteger(), v.minValue(1));

const DiskEntry = v.object({
  key: v.pipe(v.string(), v.regex(DISK_KEY)),
  volume: Name,
  stack: v.string(),
  /**
   * - `ordered`: belt is creating it. Only such a disk is formatted.
   * - `formatted`: it is receiving its first data.
   * - `current`: it has the volume's data. A volume has at most one.
   * - `retired`: a copy or a restore has replaced it. belt 0.5 calls a complete disk that was never used `filled`.
   */
  state: v.pipe(
    v.picklist(['ordered', 'formatted', 'filled', 'current', 'retired']),
    v.transform((state) => (state === 'filled' ? 'retired' : state)),
  ),
  driver: v.string(),
  region: v.string(),
  /** Only machines of this datacenter can attach it. */
  datacenter: v.string(),
  /** Empty until the cloud has answered the order. */
  id: v.string(),
  /** The size of its file system. */
  sizeGb: SizeGb,
  /** The node on which belt has attached it and defined the volume. Only the cloud knows whether it is still there. */
  node: v.nullable(v.string()),
  /** When an operator stopped that node, by the leader's clock. */
  stoppedAt: v.optional(v.number()),
});
export type DiskEntry = v.InferOutput<typeof DiskEntry>;

export const DiskRecord = v.object({
  version: v.literal(1),
  disks: v.array(DiskEntry),
  /** The machines that a failover has powered off. They count against the healing budget. */
  powerOffs: v.array(v.object({ nodeId: v.string(), at: v.number() })),
});
export type DiskRecord = v.InferOutput<typeof DiskRecord>;

/** What a deployment requires: `volume` is on a disk of `sizeGb`, which `node` has attached. */
export const WantedDisk = v.object({ volume: Name, stack: Name, sizeGb: SizeGb, node: Name });
export type WantedDisk = v.InferOutput<typeof WantedDisk>;

export const DISK_REQUEST_RECORD = 'token-disks';

/** A deploy token has no cloud credentials, so it asks the controller for its disks. */
export const DiskRequest = v.object({
  version: v.literal(1),
  id: Name,
  stack: Name,
  wanted: v.pipe(v.array(WantedDisk), v.maxLength(100)),
  /** Null until the controller has finished, and then empty or the failure. */
  result: v.nullable(v.string()),
});
export type DiskRequest = v.InferOutput<typeof DiskRequest>;

export interface WithDisks {
  readonly disks?: readonly DiskEntry[] | undefined;
}

export const currentDisks = ({ disks = [] }: WithDisks): DiskEntry[] =>
  disks.filter(({ state }) => state === 'current');

export const currentDisk = (volume: string, { disks }: WithDisks): DiskEntry | undefined =>
  disks?.find((disk) => disk.state === 'current' && disk.volume === volume);

/** The entry for a disk that only the cloud knows. */
export const adoptedDisk = (
  { key, id, region, sizeGb }: CloudDisk,
  owner: Pick<DiskEntry, 'volume' | 'stack' | 'driver' | 'datacenter'>,
): DiskEntry => ({ ...owner, key, id, region, sizeGb, state: 'retired', node: null });

/** The entries with `disk` added or replaced. A new current disk retires its predecessor in the same write. */
export function withDisk(disks: readonly DiskEntry[], disk: DiskEntry): DiskEntry[] {
  const replaced = disk.state === 'current' ? currentDisk(disk.volume, { disks }) : undefined;
  const others = disks
    .filter(({ key }) => key !== disk.key)
    .map((one): DiskEntry => (one === replaced ? { ...one, state: 'retired', node: null } : one));
  return [...others, disk];
}
