/** The backups in `belt swarm status` and the dashboard. Pure. */
import type { Presence } from '../../planning/volumes/backup-presence.ts';
import { describeSchedule, type KeepPolicy } from '../../planning/backups/specification.ts';
import { spanOf } from '../../range/counted.ts';
import { type BackupState, hasRunningBackup } from '../../swarm/backups/record.ts';

/** The cluster's record, and whether its last complete backup is still intact. */
export interface CheckedBackups extends BackupState {
  readonly presence: Presence | null;
}

export interface BackupsStatus {
  readonly schedule: { readonly to: string; readonly everyMs: number; readonly keep: KeepPolicy } | null;
  readonly last: { readonly id: string; readonly takenAt: string; readonly complete: boolean } | null;
  /** Null if it is damaged, or no longer in its destination. */
  readonly lastComplete: { readonly id: string; readonly takenAt: string; readonly to: string } | null;
  /** Whether belt has found the last complete backup intact. Null if there is none, or belt could not look. */
  readonly found: boolean | null;
  readonly problem: string | null;
}

export function backupsDocument(state: CheckedBackups): BackupsStatus {
  const { schedule, problem, presence } = state;
  const isLost = presence?.state === 'missing' || presence?.state === 'damaged';
  const lastComplete = isLost ? null : state.lastComplete;
  const last = isLost && state.last?.id === state.lastComplete?.id ? null : state.last;
  return {
    schedule: schedule && { to: schedule.entry.to, everyMs: schedule.everyMs, keep: schedule.entry.keep },
    last: last && { id: last.id, takenAt: new Date(last.takenAt).toISOString(), complete: last.missing.length === 0 },
    lastComplete: lastComplete && { ...lastComplete, takenAt: new Date(lastComplete.takenAt).toISOString() },
    found: presence === null || presence.state === 'unknown' ? null : !isLost,
    problem,
  };
}

function describeLast(state: CheckedBackups, now: number): string {
  const { lastComplete, presence } = state;
  if (lastComplete === null) return hasRunningBackup(state, now) ? 'none yet, but a backup is running' : 'none yet';

  const { id, takenAt } = lastComplete;
  const age = `${spanOf(Math.max(0, now - takenAt))} ago`;
  if (presence?.state === 'found') return `${age} (${id})`;
  if (presence?.state === 'missing') return `not found (${id} was recorded ${age})`;
  if (presence?.state === 'damaged') return `damaged (${id} was recorded ${age})`;
  return `${age} (${id}, recorded but not checked from here)`;
}

export function backupsLine(state: CheckedBackups, now: number): string {
  const schedule = state.schedule === null ? 'not scheduled' : describeSchedule(state.schedule.entry);
  return `Last complete backup: ${describeLast(state, now)}; ${schedule}`;
}
