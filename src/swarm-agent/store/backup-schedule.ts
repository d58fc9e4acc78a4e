/** Decides when scheduled backups are due, from the replicated state alone. Pure. */
import { createHash } from 'node:crypto';

import type { BackupSchedule } from '../protocol/backup-calls.ts';
import type { BackupStatus } from '../../schemas/backup-status.ts';
import type { Change } from './commands.ts';
import { LOCKED_BY } from './engine-settings.ts';
import type { SealedText } from './records.ts';
import type { Tables } from './tables.ts';

/** The purpose label for encrypting the object store's access key. */
export const STORE_KEY = 'backup/store';
const SETTING = { schedule: 'backup.schedule', history: 'backup.made' } as const;

export interface StoredSchedule extends BackupSchedule {
  /** The object store's access key as encrypted JSON. */
  readonly key: SealedText | null;
}

/** A backup that was written and verified by reading it back. */
export interface CompletedBackup {
  readonly name: string;
  /** Wall time, ms since 1970. */
  readonly at: number;
  readonly bytes: number;
  /** The name of the manager that created the backup. */
  readonly by: string;
  /** The {@link securityFingerprint} at the time of the backup. */
  readonly after: string;
}

type OlderBackup = Pick<CompletedBackup, 'name' | 'after'>;

export interface BackupHistory {
  /** The newest first. */
  readonly good: readonly [] | readonly [CompletedBackup, ...OlderBackup[]];
  readonly problem: string | null;
  /** True until the current schedule has produced a backup. */
  readonly first?: boolean;
  /** The names of incomplete backups, which may still exist in an object store. */
  readonly stray?: readonly string[];
}

type Settings = Pick<Tables, 'settings'>;

export function storedSchedule({ settings }: Settings): StoredSchedule | null {
  const text = settings.get(SETTING.schedule)?.value ?? '';
  return text === '' ? null : (JSON.parse(text) as StoredSchedule);
}

export const storeSchedule = (schedule: StoredSchedule | null): Change => ({
  type: 'setting.set',
  key: SETTING.schedule,
  value: schedule === null ? '' : JSON.stringify(schedule),
});

export function backupHistory({ settings }: Settings): BackupHistory {
  const text = settings.get(SETTING.history)?.value ?? '';
  if (text === '') return { good: [], problem: null };
  const { older = [], ...history } = JSON.parse(text) as BackupHistory & { readonly older?: [string, string][] };
  if (history.good.length === 0) return history;
  return {
    ...history,
    good: [...(history.good as [CompletedBackup]), ...older.map(([name, after]) => ({ name, after }))],
  };
}

/** Stores all backups but the newest as pairs, because a setting holds 64 KB and a schedule may retain a thousand. */
export function storeBackupHistory({ good, ...history }: BackupHistory): Change {
  const older = good.slice(1).map(({ name, after }) => [name, after]);
  return {
    type: 'setting.set',
    key: SETTING.history,
    value: JSON.stringify({ ...history, good: good.slice(0, 1), older }),
  };
}

/** Fingerprints what an older backup would wrongly bring back: the CA, join tokens, unlock key and set of managers. */
export function securityFingerprint({ authority, tokens, settings, nodes }: Tables): string {
  const managers = [...nodes.values()].filter(({ role }) => role === 'manager').map(({ id }) => id);
  const versions = [...tokens.values()].map(({ role, version }) => `${role} ${version}`);
  const locked = settings.get(LOCKED_BY)?.value ?? '';
  const facts = [authority?.generation ?? 0, ...versions.sort(), ...managers.sort(), locked];
  return createHash('sha256').update(JSON.stringify(facts)).digest('hex').slice(0, 16);
}

/** Whether a backup is due at `now` (ms since 1970). */
export function isDue(
  { everyMs }: Pick<BackupSchedule, 'everyMs'>,
  { good: [last], first }: BackupHistory,
  after: string,
  now: number,
): boolean {
  // A clock that was set back must not delay the next backup.
  return (
    last === undefined || first === true || last.after !== after || now - last.at >= everyMs || last.at > now + everyMs
  );
}

/** Names a new backup so that it sorts last, even after clock skew. Pruning and `latest` depend on that order. */
export function nextName({ good: [last] }: Pick<BackupHistory, 'good'>, now: number): string {
  const before = Date.parse((last?.name ?? '').replace(/T(..)-(..)-(..)-/, 'T$1:$2:$3.')) || 0;
  return new Date(Math.max(now, before + 1)).toISOString().replaceAll(/[:.]/g, '-');
}

/** Returns the names of the backups to delete after the next successful one. */
export function surplus({ keep }: Pick<BackupSchedule, 'keep'>, { good }: BackupHistory): string[] {
  return good.slice(keep - 1).map(({ name }) => name);
}

export function backupStatus(tables: Tables): BackupStatus | null {
  const schedule = storedSchedule(tables);
  if (schedule === null) return null;
  const { good, problem, first = false } = backupHistory(tables);
  const [last] = good;
  const after = securityFingerprint(tables);
  return {
    everyMs: schedule.everyMs,
    keep: schedule.keep,
    places: schedule.places.map(({ to }) => to.slice(0, 256)),
    last:
      last === undefined
        ? null
        : { name: last.name, at: new Date(last.at).toISOString(), bytes: last.bytes, by: last.by },
    kept: good.length,
    outdated: good.filter((one) => one.after !== after).length,
    problem,
    first,
  };
}
