/** Reads the settings of the schedule that agents of belt 0.8 and earlier ran. Nothing runs it now. Pure. */
import type { BackupStatus } from '../../schemas/backup-status.ts';
import type { BackupSchedule } from '../protocol/backup-calls.ts';
import type { Change } from './commands.ts';
import type { Tables } from './tables.ts';

const SETTING = { schedule: 'backup.schedule', history: 'backup.made' } as const;

/** Also removes the store's access key, which is part of the setting. */
export const CLEAR_SCHEDULE: Change = { type: 'setting.set', key: SETTING.schedule, value: '' };

interface BackupHistory {
  /** The newest first. `at` is in ms since 1970. */
  readonly good: readonly { readonly at: number }[];
}

function readSetting<T>({ settings }: Pick<Tables, 'settings'>, key: string): T | null {
  const text = settings.get(key)?.value ?? '';
  return text === '' ? null : (JSON.parse(text) as T);
}

export function backupStatus(tables: Pick<Tables, 'settings'>): BackupStatus | null {
  const schedule = readSetting<BackupSchedule>(tables, SETTING.schedule);
  if (schedule === null) return null;

  const last = readSetting<BackupHistory>(tables, SETTING.history)?.good[0];
  return {
    everyMs: schedule.everyMs,
    keep: schedule.keep,
    places: schedule.places.map(({ to }) => to.slice(0, 256)),
    recipients: schedule.recipients,
    last: last === undefined ? null : { at: new Date(last.at).toISOString() },
  };
}
