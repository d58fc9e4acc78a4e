/** The backups that a plan names. The restores of the same command use exactly these. Pure. */
import { type BeltError, isBeltError } from '../../errors.ts';
import { spanOf } from '../../range/counted.ts';
import { describeData } from '../volumes/copies.ts';
import type { VolumeCopy } from '../volumes/restore.ts';
import { copyKey } from './decide-data.ts';
import type { ChosenData } from '../backups/choose-data.ts';

export interface PlannedBackup {
  readonly id: string;
  /** The moment of its data, ms since 1970. */
  readonly savedAt: number;
  /** Its destination, unless that is the usual one. */
  readonly location?: string | undefined;
}

/** By `copyKey()`. An error says why the plan has no backup of the copy, so that no restore uses one. */
export type PlannedBackups = Map<string, PlannedBackup | BeltError>;

export function plannedFrom(chosen: ChosenData | null): PlannedBackup | undefined {
  if (chosen === null) return undefined;
  return { id: 'archive' in chosen ? chosen.archive.stamp : chosen.version.id, savedAt: chosen.savedAt };
}

/** The key of the backup that restores the whole cluster. */
export const WHOLE_CLUSTER = '';

/** The ID that the plan names for a copy, or for the cluster. */
export function plannedIdOf(planned: PlannedBackups | undefined, copy?: VolumeCopy): string | undefined {
  const backup = planned?.get(copy === undefined ? WHOLE_CLUSTER : copyKey(copy));
  return isBeltError(backup) ? undefined : backup?.id;
}

export function describePlannedBackup(
  { volume, node, savedAt }: VolumeCopy & { readonly savedAt: number | null },
  backup: PlannedBackup | BeltError | undefined,
  now: number,
): string {
  const data = `${describeData(volume)} of ${node}`;
  if (backup !== undefined && !isBeltError(backup))
    return `Restore ${data} from backup ${backup.id}, which is ${spanOf(Math.max(0, now - backup.savedAt))} old.`;

  const effect = 'Services that require it stay stopped.';
  if (savedAt === null || backup === undefined) return `No backup has ${data}. ${effect}`;
  return `Failed to find the backup of ${data}: ${backup.message.replace(/\.$/, '')}. ${effect}`;
}
