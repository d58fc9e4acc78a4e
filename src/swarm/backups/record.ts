/** The cluster record `backups`: the schedule, the last results, and the claim of the run in progress. */
import * as v from 'valibot';

import {
  MissingPart,
  type BackupCondition,
  backupCondition,
  type CatalogEntry,
  dataVersions,
} from '../../planning/backups/manifest.ts';
import { OldSchedule } from '../../planning/backups/old-schedule.ts';
import { BackupEntry } from '../../planning/backups/specification.ts';
import { ClusterRecord, type RecordClient } from '../records/cluster-record.ts';
import { isBeltError } from '../../errors.ts';
import type { Swarm } from '../client/swarm.ts';
import { lastKnownRecords } from '../volumes/data-record.ts';
import { redact } from '../../input/secrets.ts';
import { type DataHistory, wasBornUndone } from '../../planning/backups/history.ts';

export const PARTS_MAX = 40;
/** How long the schedule waits for a recovery that no longer renews its hold, ms. */
export const HOLD_MS = 60_000;

const Time = v.pipe(v.number(), v.minValue(0), v.maxValue(8.64e15));
const Taken = v.object({ id: v.string(), takenAt: Time, to: v.string() });

export const StoredSchedule = v.object({
  /** With the endpoint and region that were in force when it was set. */
  entry: BackupEntry,
  everyMs: Time,
  /** The entry in the cluster file, if `belt apply` set the schedule. */
  declared: v.nullable(BackupEntry),
});
export type StoredSchedule = v.InferOutput<typeof StoredSchedule>;

const BackupState = v.object({
  version: v.literal(1),
  /** See ownership.ts. Zero until the first backup. */
  generation: Time,
  schedule: v.nullable(StoredSchedule),
  /** A schedule of belt 0.8 or earlier that a restored backup had. */
  oldSchedule: v.optional(OldSchedule),
  dueAt: Time,
  /** Why the last scheduled run failed, and how many runs in a row did. */
  problem: v.nullable(v.string()),
  failures: v.number(),
  /** The time of the backup, if `problem` only says that the backup is incomplete. Earlier releases drop this key. */
  partialAt: v.optional(Time),
  /** Until then, the schedule waits for a recovery. Earlier releases drop this key. */
  heldUntil: v.optional(Time),
  /** When the schedule last freed the space of removed backups. */
  compactedAt: Time,
  /** A digest of the CA and the SSH key at the last scheduled run. */
  authority: v.string(),
  last: v.nullable(
    v.object({
      ...Taken.entries,
      missing: v.array(v.string()),
      warnings: v.array(v.string()),
      /** `missing` as data, up to `PARTS_MAX`. Earlier releases drop this key. */
      parts: v.optional(v.array(MissingPart)),
      /** The data that `latest` skips in this backup, up to `PARTS_MAX`. Earlier releases drop this key. */
      undone: v.optional(v.array(v.string())),
    }),
  ),
  lastComplete: v.nullable(Taken),
  run: v.nullable(v.object({ token: v.string(), since: Time, until: Time, phase: v.optional(v.string()) })),
});
export type BackupState = v.InferOutput<typeof BackupState>;

const EMPTY: BackupState = {
  version: 1,
  generation: 0,
  schedule: null,
  dueAt: 0,
  problem: null,
  failures: 0,
  compactedAt: 0,
  authority: '',
  last: null,
  lastComplete: null,
  run: null,
};
export const backupsRecord = new ClusterRecord<BackupState>('backups', BackupState, { empty: EMPTY });

/** `now` is the leader's time, ms since 1970. */
export async function readBackupState(swarm: RecordClient): Promise<BackupState & { readonly now: number }> {
  const stored = await backupsRecord.read(swarm);
  return { ...stored.value, now: stored.now ?? Date.now() };
}

export function updateBackupState(
  swarm: RecordClient,
  change: (state: BackupState, now: number) => Partial<BackupState>,
): Promise<BackupState> {
  return backupsRecord.merge(
    swarm,
    (state, now) => ({ ...state, ...change(state, now || Date.now()) }),
    new AbortController().signal,
  );
}

const summarized = (texts: readonly string[]): string[] => [
  ...texts.slice(0, 10).map((text) => redact(text).slice(0, 1000)),
  ...(texts.length > 10 ? [`belt backup show lists ${texts.length - 10} more.`] : []),
];

function undoneIn(entry: CatalogEntry, history: DataHistory): string[] | undefined {
  const names = dataVersions([entry]).flatMap((one) => (wasBornUndone(one, history) ? one.name : []));
  return names.length === 0 ? undefined : names.slice(0, PARTS_MAX);
}

/** What status shows of a destination's backups, which are newest first. A new backup brings the `history` that it met. */
export function resultsOf(
  to: string,
  entries: readonly CatalogEntry[],
  before: BackupState,
  history?: DataHistory,
): Pick<BackupState, 'last' | 'lastComplete'> {
  const taken = ({ manifest: { id, takenAt } }: CatalogEntry) => ({ id, takenAt, to });
  const [newest, complete] = [entries[0], entries.find((one) => backupCondition(one) === 'complete')];
  const undoneBefore = before.last?.id === newest?.manifest.id ? before.last?.undone : undefined;
  const last = newest && {
    ...taken(newest),
    missing: summarized([...newest.manifest.missing.map(({ why }) => why), ...newest.damage.values()]),
    parts: newest.manifest.missing
      .slice(0, PARTS_MAX)
      .map((part) => ({ ...part, why: redact(part.why).slice(0, 500) })),
    warnings: summarized(newest.manifest.warnings),
    undone: history === undefined ? undoneBefore : undoneIn(newest, history),
  };
  // Another destination may have a newer backup.
  const newer = <T extends v.InferOutput<typeof Taken>>(own: T | undefined, old: T | null): T | null =>
    old !== null && old.to !== to && old.takenAt > (own?.takenAt ?? 0) ? old : (own ?? null);
  return { last: newer(last, before.last), lastComplete: newer(complete && taken(complete), before.lastComplete) };
}

/** `missing` lists the damaged files after the parts. The record of an earlier release has no parts to tell them apart. */
export function recordedCondition({
  missing,
  parts,
}: Pick<NonNullable<BackupState['last']>, 'missing' | 'parts'>): BackupCondition {
  if (missing.length === 0) return 'complete';
  return parts !== undefined && missing.length > parts.length ? 'damaged' : 'partial';
}

export const hasRunningBackup = ({ run }: BackupState, now: number): boolean => run !== null && run.until > now;

/** The record for a status report, also with a read-only certificate. Null unless there is a schedule or a backup. */
export async function requestVisibleBackups(swarm: Swarm): Promise<(BackupState & { readonly now: number }) | null> {
  const state = await readBackupState(swarm).catch((error: unknown) => {
    if (!isBeltError(error, 'forbidden')) throw error;
    return readBackupState(lastKnownRecords(swarm));
  });
  // An earlier release may have stored a secret.
  return state.schedule || state.last || hasRunningBackup(state, state.now)
    ? { ...state, problem: state.problem && redact(state.problem) }
    : null;
}

/** The same, and null if the record cannot be read. */
export const visibleBackups = (swarm: Swarm): Promise<BackupState | null> =>
  requestVisibleBackups(swarm).catch(() => null);
