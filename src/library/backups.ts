/** The `belt backup` commands. */
import * as v from 'valibot';

import { libraryFunction, listOf, previewFunction, rangesOf } from './call.ts';
import type { Preview } from './preview.ts';
import type {
  BackupDetails,
  BackupLocation,
  BackupSelector,
  CreateBackupRequest,
  DrillReport,
  PruneReport,
  RestoreBackupRequest,
  RestoreBackupResult,
  RestoreVolumeRequest,
  Retention,
  ScheduleBackupsRequest,
  VolumeRestoreResult,
} from './backup-types.ts';
import {
  BACKUP_LOCATION,
  BACKUP_STORE,
  type Checked,
  FLAG,
  NAMES,
  optionalRequest,
  type Parameter,
  readOptions,
  requiredRequest,
  TEXT,
} from './request.ts';
import type { BeltError } from '../errors.ts';
import { takeFullBackup } from '../operations/backup/create/create-backup.ts';
import type { DestinationChoice } from '../operations/backup-store/destination.ts';
import { describeEntry, whyNotComplete } from '../operations/backup/inspect-backups.ts';
import { pruneDestination } from '../operations/backup/prune-backups.ts';
import { endBackupSchedule, parseBackupOption, setBackupSchedule } from '../operations/backup-schedules/schedule.ts';
import { findStillRunning, withStillRunning } from '../operations/lifecycle/still-running.ts';
import { restoreSavedData } from '../operations/backup/data/restore-volume.ts';
import { BackupEntry, KeepPolicy } from '../planning/backups/specification.ts';
import { parseDuration } from '../workspace/duration.ts';
import { readRanges } from '../workspace/ranges.ts';
import type { Workspace } from '../workspace/workspace.ts';
import type { Names, Workplace } from './workplace.ts';
import { removeFromCatalog } from '../operations/backup/remove-backups.ts';
import { listCatalog, showBackup as show, verifyAnyBackup } from '../operations/backup/list-catalog.ts';
import { drillBackup as drill } from '../operations/recovery/drill/drill-backup.ts';
import { restoreFromBackup } from '../operations/recovery/restore/restore-cluster.ts';
import { extractData } from '../operations/backup/data/extract-data.ts';
import { abandonRestore as abandon } from '../operations/recovery/restore/restore-record.ts';
import { drillFailure, pruneFailure } from '../operations/backup/failures.ts';
import { requireSuccess } from './failed-result.ts';

const OPTIONAL = v.optional(TEXT);
const SELECTOR = { ...BACKUP_LOCATION, id: v.optional(TEXT, 'latest'), force: FLAG };
const TIMEOUT = v.optional(TEXT, '10m');
const RECIPIENTS = v.optional(v.array(TEXT), []);
const CREATE = {
  ...BACKUP_STORE,
  to: OPTIONAL,
  name: OPTIONAL,
  recipients: RECIPIENTS,
  full: FLAG,
  cold: FLAG,
  newKey: FLAG,
};
const SCHEDULE = {
  ...BACKUP_STORE,
  to: TEXT,
  every: TEXT,
  keep: v.optional(KeepPolicy),
  recipients: RECIPIENTS,
  instanceRole: FLAG,
  newKey: FLAG,
  timeout: TIMEOUT,
};
const RESTORE = {
  ...SELECTOR,
  create: v.optional(v.union([v.boolean(), TEXT]), false),
  workers: OPTIONAL,
  relocate: v.optional(v.array(TEXT)),
  allowFrom: OPTIONAL,
  withoutServices: FLAG,
  allowSplitBrain: FLAG,
  managers: v.optional(NAMES),
  timeout: TIMEOUT,
};
const RESTORE_VOLUME = { ...SELECTOR, volume: TEXT, as: OPTIONAL, node: OPTIONAL, overwrite: FLAG, timeout: TIMEOUT };
const EXTRACT = { ...SELECTOR, volume: TEXT, to: TEXT, path: OPTIONAL, node: OPTIONAL };

const SCHEDULE_OR_NULL: Parameter<Checked<typeof SCHEDULE> | null> = {
  read: (request) => (request === null ? null : readOptions('request', SCHEDULE, request)),
};

const located = <T extends { readonly from?: string | undefined }>(request: T): T & DestinationChoice => ({
  ...request,
  location: request.from,
});
const timed = <T extends { readonly timeout: string }>(request: T): T & { timeoutMs: number } => ({
  ...request,
  timeoutMs: parseDuration(request.timeout, 'timeout'),
});

/** Backs up everything. Rejects if the backup is partial. */
export const createBackup: (
  place: Workplace,
  request?: CreateBackupRequest,
) => Promise<BackupDetails & { readonly failure: BeltError | null }> = libraryFunction(
  'backup create',
  [optionalRequest(CREATE)],
  async (ws, request) => {
    const { to: location, ...options } = request;
    const backup = describeEntry((await takeFullBackup(ws, { ...options, location })).entry);
    return { ...backup, failure: whyNotComplete(backup) };
  },
);

/** The backups in a destination, newest first. */
export const listBackups: (place: Workplace, request?: BackupLocation) => Promise<readonly BackupDetails[]> =
  libraryFunction('backup ls', [optionalRequest(BACKUP_LOCATION)], async (ws, request) => {
    const rows = await listCatalog(ws, located(request));
    return rows.map(({ isLatest: _isLatest, ...backup }) => backup);
  });

export const showBackup: (place: Workplace, request?: BackupSelector) => Promise<BackupDetails> = libraryFunction(
  'backup show',
  [optionalRequest(SELECTOR)],
  async (ws, request) => {
    const choice = located(request);
    const { location: _location, ...backup } = await show(ws, choice);
    return backup;
  },
);

/** `belt backup verify`. Rejects for a partial, damaged or overdue backup. */
export const checkBackup: (
  place: Workplace,
  request?: BackupSelector & { readonly readData?: boolean },
) => Promise<BackupDetails & { readonly failure: BeltError | null }> = libraryFunction(
  'backup verify',
  [optionalRequest({ ...SELECTOR, readData: FLAG })],
  async (ws, request) => {
    const { readData, ...choice } = request;
    const { backup, overdue } = await verifyAnyBackup(ws, located(choice), { readsAll: readData });
    return { ...backup, failure: whyNotComplete(backup) ?? overdue };
  },
);

/** Applies `keep`, or else the schedule's policy. Requires confirmation. */
export const pruneBackups: (
  place: Workplace,
  request?: BackupLocation & { readonly keep?: Retention },
) => Promise<PruneReport> = libraryFunction(
  'backup prune',
  [optionalRequest({ ...BACKUP_LOCATION, keep: v.optional(KeepPolicy) })],
  async (ws, { keep, ...choice }) => {
    const report = await pruneDestination(ws, located(choice), keep);
    return requireSuccess(report, pruneFailure(report));
  },
);

/** Requires confirmation, and `allowDataLoss` for the last backup of any data. */
export const removeBackups: (
  place: Workplace,
  request: BackupLocation & { readonly ids: Names },
) => Promise<PruneReport> = libraryFunction(
  'backup rm',
  [requiredRequest({ ...BACKUP_LOCATION, ids: NAMES })],
  async (ws, { ids, ...choice }) => {
    const report = await removeFromCatalog(ws, located(choice), listOf(ids));
    return requireSuccess(report, pruneFailure(report));
  },
);

/** Sets the schedule after confirmation, or removes it with null. `first` is the first backup, if it has finished. */
export const scheduleBackups: (
  place: Workplace,
  request: ScheduleBackupsRequest | null,
) => Promise<{ readonly first: string | null }> = libraryFunction(
  'backup schedule',
  [SCHEDULE_OR_NULL],
  async (ws, request) => {
    if (request === null) return endBackupSchedule(ws).then(() => ({ first: null }));
    const { identity, key, newKey, timeout, instanceRole, ...rest } = request;
    const entry = parseBackupOption(BackupEntry, { ...rest, instance_role: instanceRole });
    return setBackupSchedule(ws, { identity, key, newKey, entry, waitMs: parseDuration(timeout, 'timeout') });
  },
);

/** Restores a backup on this computer. Rejects if the drill finds a problem. */
export const drillBackup: (
  place: Workplace,
  request?: BackupSelector & { readonly services?: boolean; readonly timeout?: string },
) => Promise<DrillReport> = libraryFunction(
  'backup drill',
  [optionalRequest({ ...SELECTOR, services: FLAG, timeout: TIMEOUT })],
  async (ws, request) => {
    const report = await drill(ws, timed(located(request)));
    return requireSuccess(report, drillFailure(report));
  },
);

async function runRestore(ws: Workspace, request: Checked<typeof RESTORE>): Promise<RestoreBackupResult> {
  const { managers, ...rest } = timed(located(request));
  const names = managers === undefined ? [] : readRanges(ws, await rangesOf(ws, managers));
  return restoreFromBackup(ws, { ...rest, managers: names });
}

export const previewBackupRestore: (place: Workplace, request: RestoreBackupRequest) => Promise<Preview> =
  previewFunction('backup restore', [requiredRequest(RESTORE)], runRestore);

/** Restores the whole cluster after confirmation. Rejects unless the application is healthy again. */
export const restoreBackup: (place: Workplace, request: RestoreBackupRequest) => Promise<RestoreBackupResult> =
  libraryFunction('backup restore', [requiredRequest(RESTORE)], runRestore);

/** Restores one volume or bind mount into the running cluster. */
export const restoreVolume: (place: Workplace, request: RestoreVolumeRequest) => Promise<VolumeRestoreResult> =
  libraryFunction('backup restore', [requiredRequest(RESTORE_VOLUME)], async (ws, request) => {
    const options = timed(located(request));
    const restored = await restoreSavedData(ws, { ...options, node: options.node });

    const failure = withStillRunning(null, await findStillRunning(ws));
    if (failure !== null) throw failure;
    return restored;
  });

/** Ends the unfinished restore of the cluster, or of one volume, after confirmation. */
export const abandonRestore: (
  place: Workplace,
  request?: { readonly volume?: string },
) => Promise<{ readonly abandoned: boolean }> = libraryFunction(
  'backup restore',
  [optionalRequest({ volume: OPTIONAL })],
  async (ws, request) => ({
    abandoned: await abandon(ws, request.volume),
  }),
);

/** Copies files into the new or empty directory `to`. `skipped` has special files, and links that may leave it. */
export const extractBackup: (
  place: Workplace,
  request: BackupSelector & {
    readonly volume: string;
    readonly to: string;
    readonly path?: string;
    readonly node?: string;
  },
) => Promise<{ readonly savedAt: string; readonly skipped: readonly string[] }> = libraryFunction(
  'backup extract',
  [requiredRequest(EXTRACT)],
  (ws, request) => extractData(ws, located(request)),
);
