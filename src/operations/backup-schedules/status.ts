/** The backups in `belt swarm status` and the dashboard. Pure. */
import { describeSchedule, type KeepPolicy } from '../../planning/backups/specification.ts';
import { spanOf } from '../../range/counted.ts';
import { type BackupState, hasRunningBackup } from '../../swarm/backups/record.ts';

export interface BackupsStatus {
  readonly schedule: { readonly to: string; readonly everyMs: number; readonly keep: KeepPolicy } | null;
  readonly last: { readonly id: string; readonly takenAt: string; readonly complete: boolean } | null;
  readonly lastComplete: { readonly id: string; readonly takenAt: string; readonly to: string } | null;
  readonly problem: string | null;
}

export function backupsDocument({ schedule, last, lastComplete, problem }: BackupState): BackupsStatus {
  return {
    schedule: schedule && { to: schedule.entry.to, everyMs: schedule.everyMs, keep: schedule.entry.keep },
    last: last && { id: last.id, takenAt: new Date(last.takenAt).toISOString(), complete: last.missing.length === 0 },
    lastComplete: lastComplete && { ...lastComplete, takenAt: new Date(lastComplete.takenAt).toISOString() },
    problem,
  };
}

export function backupsLine(state: BackupState, now: number): string {
  const { schedule, lastComplete } = state;
  const none = hasRunningBackup(state, now) ? 'none yet, but a backup is running' : 'none yet';
  const age =
    lastComplete === null ? none : `${spanOf(Math.max(0, now - lastComplete.takenAt))} ago (${lastComplete.id})`;
  return `Last complete backup: ${age}; ${schedule === null ? 'not scheduled' : describeSchedule(schedule.entry)}`;
}
