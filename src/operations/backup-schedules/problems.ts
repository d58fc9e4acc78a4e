/** The checks of backups: the schedule, the key, and the age of the newest backup. */
import { cmd } from '../../hint.ts';
import { warning } from '../../planning/problems/problem.ts';
import type { CheckContext, ProblemCheck } from '../../workspace/problem-check.ts';
import { isBeltError } from '../../errors.ts';
import { type BackupState, requestVisibleBackups } from '../../swarm/backups/record.ts';
import { readVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import { journalOf } from '../../swarm/records/journal.ts';
import { lastBackupAt, staleBackup } from './stale-backup.ts';
import { backupFindings } from './fact-findings.ts';
import { backupProblems, UNDONE, undoneProblem } from './schedule-problems.ts';
import { readServices } from '../engines/read-diagnosis.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { type DataMount, serviceData } from '../../planning/volumes/service-data.ts';
import { OLD_SCHEDULE, oldScheduleProblem, readOldSchedule } from '../backup-store/old-schedule.ts';
import { LOST_KEY, lostKeyProblems } from './lost-key.ts';
import { readClusterRestore } from '../../workspace/unfinished-restore.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { readDataHistory } from '../../swarm/records/restores.ts';
import { readPem } from '../../certs/authority.ts';
import { BACKDATE_MS } from '../../certs/profiles.ts';
import { readRoots } from '../../workspace/cluster-credentials.ts';
import type { Presence } from '../../planning/volumes/backup-presence.ts';
import { backupFinder, LOOK_MS, type RecordedBackup } from '../backup-store/find-recorded.ts';
import { isStoreUrl } from '../backup-store/store-access.ts';
import { readRetired } from '../backup-store/backup-trust.ts';

export const readBackups = ({ swarm }: CheckContext): ReturnType<typeof requestVisibleBackups> =>
  requestVisibleBackups(swarm);

/** Null if belt does not look. A bucket bills each request, so the checks that repeat by themselves leave it out. */
function lookFor({ ws, isThorough, explains }: CheckContext, backup: RecordedBackup): Promise<Presence | null> {
  if (!isThorough && !explains && isStoreUrl(backup.to ?? '')) return Promise.resolve(null);
  return backupFinder(ws, isThorough ? LOOK_MS.thorough : LOOK_MS.quick)(backup);
}

/** Whether the last complete backup is still intact. Null if there is none, or belt does not look. */
export async function readBackupPresence(context: CheckContext): Promise<Presence | null> {
  const last = (await context.read(readBackups))?.lastComplete;
  return last == null ? null : lookFor(context, last);
}

const readOld = ({ swarm, status }: CheckContext): ReturnType<typeof readOldSchedule> => readOldSchedule(swarm, status);

const requiresBackup = ({ source, isReadOnly, isOnNetwork, skipsBackup }: DataMount): boolean =>
  source !== null && !isReadOnly && !isOnNetwork && !skipsBackup;

/** Services store data, and no backup of data has been taken or scheduled. */
const missingBackupCheck: ProblemCheck = {
  scopes: ['backup/none'],
  async run(context) {
    const { swarm, read } = context;
    const state = await read(readBackups);
    // A schedule or a running backup has not saved anything yet.
    if (state !== null) return { problems: [], unknown: state.last === null ? ['backup/none'] : [] };

    const services = await read(readServices);
    if (isBeltError(services)) return { problems: [], unknown: ['backup/none'] };

    const names = (services ?? [])
      .filter(({ service }) => serviceData(service.Spec).some(requiresBackup))
      .map(({ name }) => name);
    if (names.length === 0) return { problems: [] };

    const [archive] = (await readVolumeBackups(swarm)).last;
    const presence = archive === undefined ? 'missing' : (await lookFor(context, archive))?.state;
    if (presence === 'found') return { problems: [] };
    if (presence !== 'missing') return { problems: [], unknown: ['backup/none'] };
    if (await read(readClusterRestore)) return { problems: [] };

    const problem = warning('backup/none', `The data of ${listSome(names)} has no backup`, cmd`belt backup create`);
    return { problems: [problem] };
  },
};

const DELETED = 'backup/missing';

const deletedBackupCheck: ProblemCheck = {
  scopes: [DELETED],
  async run({ read, isThorough }) {
    const state = await read(readBackups);
    if (state?.lastComplete == null) return { problems: [] };

    const { id, to } = state.lastComplete;
    const presence = await read(readBackupPresence);
    if (presence === null) return { problems: [], unknown: [DELETED] };
    if (presence.state === 'unknown') {
      // The managers read the schedule's destination at each run, and report a failure.
      const isWatched = presence.lacksAccess && state.schedule?.entry.to === to;
      const unchecked = isThorough && !isWatched ? [`Failed to look for backup ${id}: ${presence.why}`] : [];
      return { problems: [], unknown: [DELETED], unchecked };
    }

    if (presence.state === 'damaged') {
      const damage = `The last complete backup (${id}) in ${to} is damaged: ${presence.why}`;
      return { problems: [warning(DELETED, damage, cmd`belt backup create --full`)] };
    }

    const message = `The last complete backup (${id}) is no longer in ${to}`;
    return { problems: presence.state === 'found' ? [] : [warning(DELETED, message, cmd`belt backup create`)] };
  },
};

/** A schedule has problems of its own, and may run less often than weekly. */
const staleBackupCheck: ProblemCheck = {
  scopes: ['backup/stale'],
  async run({ ws, swarm, status, files, read }) {
    const state = await read(readBackups);
    if (state?.schedule != null) return { problems: [] };

    const known = { journal: [], complete: state?.lastComplete?.takenAt, scheduled: status.backup?.last?.at };
    const lastAt = lastBackupAt(files, known);
    if (lastAt === null || staleBackup(lastAt, ws.ports.now()) === null) return { problems: [] };

    // Only the journal knows a file that was written elsewhere, and it is too long to read every time.
    const why = staleBackup(lastBackupAt(files, { ...known, journal: await journalOf(swarm) }), ws.ports.now());
    if (why === null) return { problems: [] };
    return { problems: [{ ...warning('backup/stale', why, cmd`belt backup create`), severity: 'notice' }] };
  },
};

/** The data in the last backup that `latest` skips. A later switch in this cluster has decided which data counts. */
export async function readUndone(swarm: RecordClient, { last }: BackupState): Promise<string[]> {
  if (last?.undone === undefined) return [];

  const history = await readDataHistory(swarm);
  return last.undone.filter((name) => !history.some((mark) => mark.name === name && mark.at > last.takenAt));
}

const undoneCheck: ProblemCheck = {
  scopes: [UNDONE],
  async run({ swarm, read }) {
    const state = await read(readBackups);
    if (state?.last == null) return { problems: [] };

    const { id } = state.last;
    return { problems: (await readUndone(swarm, state)).map((name) => undoneProblem(name, id)) };
  },
};

/** A folder from such a backup cannot reach the nodes, and its restore ends with a rotation. */
const retiredCaCheck: ProblemCheck = {
  scopes: ['backup/retired-ca'],
  async run({ files, read }) {
    const last = (await read(readBackups))?.lastComplete;
    if (last == null) return { problems: [] };

    const createdAt = Date.parse(readPem(readRoots(files)[0] ?? '').validFrom) + BACKDATE_MS;
    if (last.takenAt >= Math.max(createdAt, ...readRetired(files).map(({ at }) => at))) return { problems: [] };
    const message = `The latest complete backup (${last.id}) has a retired CA, which a restore would have to replace`;
    return { problems: [warning('backup/retired-ca', message, cmd`belt backup create`)] };
  },
};

export const BACKUP_CHECKS: readonly ProblemCheck[] = [
  missingBackupCheck,
  deletedBackupCheck,
  staleBackupCheck,
  undoneCheck,
  retiredCaCheck,
  { scopes: [LOST_KEY], run: async ({ ws }) => ({ problems: await lostKeyProblems(ws) }) },
  {
    scopes: [OLD_SCHEDULE],
    async run({ ws, swarm, read }) {
      const old = await read(readOld);
      return { problems: old === null ? [] : [await oldScheduleProblem(ws, swarm, old)] };
    },
  },
  {
    scopes: ['backup/failing', 'backup/overdue', 'backup/partial', 'backup/warning'],
    async run({ read }) {
      const state = await read(readBackups);
      return state === null ? { problems: [] } : backupProblems(state, state.now);
    },
  },
  {
    scopes: ['backup/off', 'outdated-key/backup', 'missing-key/backup'],
    run: async ({ ws, swarm, read }) => ({ problems: await backupFindings(ws, swarm, await read(readBackups)) }),
  },
];
