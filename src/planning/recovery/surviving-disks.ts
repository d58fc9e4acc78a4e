/** Decides which cloud disks have survived the loss of a cluster. A backup may be older than a disk. Pure. */
import { type DataHistory, type DataSwitch, hasStamp, marksOf, mergeHistories } from '../backups/history.ts';
import type { CloudDisk } from '../disks/cloud.ts';
import { isKeyOf } from '../disks/keys.ts';
import { currentDisk, type DiskEntry } from '../disks/record.ts';
import { type CopyVerdict, decideCopy, type Survivor } from './decide-copy.ts';
import type { DataWitnesses } from './surviving-copies.ts';

export type ListedDisk = CloudDisk & { readonly driver: string };

export interface ObservedDisks {
  /** The backup's record. */
  readonly saved: readonly DiskEntry[];
  /** What the clouds list. */
  readonly listed: readonly ListedDisk[];
  /** Why the disks of a driver are unknown. */
  readonly failures: ReadonlyMap<string, string>;
}

/** What a complete disk says about itself. */
export interface DiskReading {
  readonly switch: DataSwitch | undefined;
  /** Whether it was filled, but no switch has made it current. */
  readonly isUnused: boolean;
  /** Its last writable mount, by the clock of that node, ms since 1970. */
  readonly mountedAt: number;
}

export interface DiskWitnesses extends DataWitnesses {
  /** By key, for the disks that could be attached. Null for an incomplete one. */
  readonly readings?: ReadonlyMap<string, DiskReading | null>;
}

export type SurvivingDisk = ListedDisk & Survivor;

/** How far a node's clock may be ahead of the leader's, ms. */
const CLOCK_SKEW_MS = 60_000;

/** The disks that hold the volume, or have held it. `belt disk use --as` gives a disk to another volume. */
export function disksOfVolume(volume: string, { saved, listed }: ObservedDisks, history: DataHistory): ListedDisk[] {
  const isStamped = (key: string): boolean =>
    marksOf({ name: volume, node: '' }, history).some(({ stamp }) => stamp?.place.disk === key);
  const isRecorded = (key: string): boolean => saved.some((one) => one.key === key && one.volume === volume);
  return listed.filter(({ key }) => isKeyOf(key, volume) || isRecorded(key) || isStamped(key));
}

export function decideDisk(volume: string, disks: ObservedDisks, witnesses: DiskWitnesses): CopyVerdict<SurvivingDisk> {
  const { savedAt, readings = new Map<string, DiskReading | null>() } = witnesses;
  const stamps = [...readings.values()].flatMap((one) => one?.switch ?? []);
  const history = stamps.length === 0 ? witnesses.history : mergeHistories(witnesses.history, stamps);
  const marks = marksOf({ name: volume, node: '' }, history);
  const recorded = currentDisk(volume, { disks: disks.saved });
  const knownUntil = Math.max(savedAt, marks[0]?.at ?? 0) + CLOCK_SKEW_MS;

  const complete = disksOfVolume(volume, disks, history).filter(({ key }) => readings.get(key) !== null);
  const survivors = complete.flatMap((disk): SurvivingDisk[] => {
    const reading = readings.get(disk.key);
    const entry = disks.saved.find(({ key }) => key === disk.key);
    const own = history.filter(hasStamp).find(({ stamp }) => stamp.place.disk === disk.key) ?? reading?.switch;
    if ((own?.name ?? entry?.volume ?? volume) !== volume) return [];

    let saved: Survivor['saved'] = 'unknown';
    if (entry?.state === 'retired' || (reading?.isUnused && own === undefined)) saved = 'replaced';
    // belt 0.5 leaves no trace of a move to a new disk, so a volume's only disk counts.
    else if (complete.length === 1 && own === undefined) saved = 'current';
    if (disk.key === recorded?.key) saved = 'current';

    const wasUsedLater = reading != null && !reading.isUnused && reading.mountedAt > knownUntil;
    return [{ ...disk, switch: own, saved, wasUsedLater }];
  });

  const savedPlace = recorded && { node: '', nodeId: '', machine: null, since: 0, disk: recorded.key };
  return decideCopy(survivors, { marks, savedPlace, savedAt });
}

/** The record for the restored cluster. An incomplete disk is left out, because it may have been used since. */
export function restoredDiskRecord(disks: ObservedDisks, witnesses: DiskWitnesses): DiskEntry[] {
  const isInDoubt = ({ volume, key }: DiskEntry): boolean => {
    const { candidates, outdated } = decideDisk(volume, disks, witnesses);
    return candidates.some((one) => one.key !== key) || outdated.some((one) => one.key === key);
  };
  return disks.saved
    .filter(({ state }) => state === 'current' || state === 'retired')
    .map((disk) => ({
      ...disk,
      state: disk.state === 'current' && isInDoubt(disk) ? 'retired' : disk.state,
      node: null,
    }));
}
