/**
 * Decides which surviving copy of a volume is current after the loss of a cluster. The witnesses are the backup's
 * records, the destination's history and the stamps on the copies. Pure.
 */
import type { CopyPlace, DataHistory, DataSwitch } from '../backups/history.ts';
import { isSameCopy, lastSwitches } from '../backups/switches.ts';

/** A node's copy, or a disk. */
export interface Survivor {
  /** The last switch that made it current. */
  readonly switch: DataSwitch | undefined;
  /** What the backup's records say about it. */
  readonly saved: 'current' | 'replaced' | 'unknown';
  /** Set if something has used it after all that the witnesses know, as `belt disk use` of belt 0.5 does. */
  readonly wasUsedLater?: boolean;
}

export interface Witnesses {
  /** The volume's history, with the stamps of its copies. */
  readonly marks: DataHistory;
  /** The current copy in the backup's records, and the time of those records. */
  readonly savedPlace: CopyPlace | undefined;
  readonly savedAt: number;
}

export interface CopyVerdict<S> {
  /** `restore`: the current copy is gone. `choose`: only an operator knows which of the candidates counts. */
  readonly action: 'use' | 'restore' | 'choose';
  /** The copies that may be current. For `use`, that is one. */
  readonly candidates: readonly S[];
  readonly outdated: readonly S[];
}

export function decideCopy<S extends Survivor>(
  survivors: readonly S[],
  { marks, savedPlace, savedAt }: Witnesses,
): CopyVerdict<S> {
  const last = lastSwitches(marks);
  const later = last.filter(
    ({ at, stamp }) => at > savedAt && !(stamp && savedPlace && isSameCopy(stamp.place, savedPlace)),
  );
  const isIn = (switches: DataHistory, one: S): boolean =>
    switches.some(({ stamp }) => stamp !== undefined && stamp.id === one.switch?.stamp.id);
  const isCurrent = (one: S): boolean => (later.length === 0 ? one.saved === 'current' : isIn(later, one));

  // A restore by belt 0.5 does not say which copy it filled.
  const isKnown = later.every(({ stamp }) => stamp !== undefined);
  const isOutdated = (one: S): boolean => {
    if (isCurrent(one) || !isKnown || one.wasUsedLater) return false;
    return one.saved === 'replaced' || (one.switch !== undefined && !isIn(last, one));
  };

  const outdated = survivors.filter(isOutdated);
  const candidates = survivors.filter((one) => !outdated.includes(one));
  if (later.length > 1 || candidates.length > 1 || !candidates.every(isCurrent))
    return { action: 'choose', candidates, outdated };
  return { action: candidates.length === 0 ? 'restore' : 'use', candidates, outdated };
}
