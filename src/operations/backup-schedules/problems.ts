/** The checks of backups: the schedules, the key, and the newest backup on this computer. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { cmd } from '../../hint.ts';
import { warning } from '../../planning/problems/problem.ts';
import type { CheckContext, ProblemCheck } from '../../workspace/problem-check.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { requestVisibleBackups } from '../../swarm/backups/record.ts';
import { readCurrentBackups } from '../../swarm/volumes/backup-record.ts';
import type { VolumeBackups } from '../../swarm-agent/protocol/volume-backups.ts';
import { localBackups, outdatedBackupWarnings } from '../backup-store/backup-age.ts';
import { journalOf } from '../../swarm/records/journal.ts';
import { lastBackupAt, staleBackup } from './stale-backup.ts';
import { backupFindings } from './fact-findings.ts';
import { backupProblems, swarmBackupProblems, volumeBackupProblems } from './schedule-problems.ts';
import { readServices } from '../engines/read-diagnosis.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { type DataMount, serviceData } from '../../planning/volumes/service-data.ts';
import { LOST_KEY, lostKeyProblems } from './lost-key.ts';
import { readClusterRestore } from '../../workspace/unfinished-restore.ts';

export const readBackups = ({ swarm }: CheckContext): ReturnType<typeof requestVisibleBackups> =>
  requestVisibleBackups(swarm);
export const readVolumeBackups = ({ swarm }: CheckContext): Promise<VolumeBackups> => readCurrentBackups(swarm);

/** A quick check only compares the file's date with the CA's. */
async function whyRejected({ ws, files, isThorough }: CheckContext, file: string): Promise<string | undefined> {
  if (!isThorough) return outdatedBackupWarnings(files)[0];
  if (!existsSync(files.backupKey)) return undefined;

  const { readBackup } = await import('../backup-store/backup-files.ts');
  const result = await readBackup(ws, file, { force: false }).catch(failureIn);
  return isBeltError(result) ? `The newest backup cannot be restored: ${result.message}` : undefined;
}

const requiresBackup = ({ source, isReadOnly, isOnNetwork, skipsBackup }: DataMount): boolean =>
  source !== null && !isReadOnly && !isOnNetwork && !skipsBackup;

/** Services store data, and no backup of data has been taken or scheduled. */
const missingBackupCheck: ProblemCheck = {
  scopes: ['backup/none'],
  async run({ read }) {
    if ((await read(readBackups)) !== null) return { problems: [] };
    const services = await read(readServices);
    if (isBeltError(services)) return { problems: [], unknown: ['backup/none'] };

    const names = (services ?? [])
      .filter(({ service }) => serviceData(service.Spec).some(requiresBackup))
      .map(({ name }) => name);
    if (names.length === 0) return { problems: [] };

    const { schedule, last } = await read(readVolumeBackups);
    if (schedule !== null || last.length > 0 || (await read(readClusterRestore))) return { problems: [] };
    const problem = warning('backup/none', `The data of ${listSome(names)} has no backup`, cmd`belt backup create`);
    return { problems: [{ ...problem, severity: 'notice' }] };
  },
};

/** A schedule has problems of its own, and may run less often than weekly. */
const staleBackupCheck: ProblemCheck = {
  scopes: ['backup/stale'],
  async run({ ws, swarm, status, files, read }) {
    const state = await read(readBackups);
    if (state?.schedule != null || status.backup != null) return { problems: [] };

    const known = { journal: [], complete: state?.lastComplete?.takenAt, scheduled: undefined };
    const lastAt = lastBackupAt(files, known);
    if (lastAt === null || staleBackup(lastAt, ws.ports.now()) === null) return { problems: [] };

    // Only the journal knows a file that was written elsewhere, and it is too long to read every time.
    const why = staleBackup(lastBackupAt(files, { ...known, journal: await journalOf(swarm) }), ws.ports.now());
    if (why === null) return { problems: [] };
    return { problems: [{ ...warning('backup/stale', why, cmd`belt backup create`), severity: 'notice' }] };
  },
};

export const BACKUP_CHECKS: readonly ProblemCheck[] = [
  missingBackupCheck,
  staleBackupCheck,
  { scopes: [LOST_KEY], run: async ({ ws }) => ({ problems: await lostKeyProblems(ws) }) },
  {
    scopes: ['swarm-backup/schedule'],
    run: ({ ws, status }) =>
      status.backup == null ? { problems: [] } : swarmBackupProblems(status.backup, ws.ports.now()),
  },
  {
    scopes: ['backup/failing', 'backup/overdue', 'backup/partial', 'backup/warning'],
    async run({ read }) {
      const state = await read(readBackups);
      return state === null ? { problems: [] } : backupProblems(state, state.now);
    },
  },
  {
    scopes: ['backup/off', 'outdated-key/backup'],
    run: async ({ ws, swarm, read }) => ({ problems: await backupFindings(ws, swarm, await read(readBackups)) }),
  },
  {
    scopes: ['volume-backup'],
    run: async ({ ws, read }) => volumeBackupProblems(await read(readVolumeBackups), ws.ports.now()),
  },
  {
    scopes: ['swarm-backup/rejected'],
    async run(context) {
      const { files, status, read } = context;
      const file = localBackups(files).at(-1);
      // Managers take a new scheduled backup by themselves after the CA changes.
      if (file === undefined || status.backup?.last != null || (await read(readBackups)) !== null)
        return { problems: [] };

      const why = await whyRejected(context, file);
      const subject = { kind: 'backup', name: path.basename(file) };
      return {
        problems: why === undefined ? [] : [warning('swarm-backup/rejected', why, cmd`belt swarm backup`, subject)],
      };
    },
  },
];
