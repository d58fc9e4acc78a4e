/** Backup schedules as a resource kind. The run of `belt backup` reads every kind, so its duty is above the table. */
import { type ClusterSetup, oldScheduleIn } from '../backup-store/cluster-setup.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readBackupState, backupsRecord } from '../../swarm/backups/record.ts';
import { volumeBackupsRecord } from '../../swarm/volumes/backup-record.ts';
import { readOldSchedule } from '../backup-store/old-schedule.ts';
import { BACKUP_CHECKS } from './problems.ts';

const declared = () => import('./declared-schedule.ts');
const resumption = () => import('./resume-schedules.ts');

/** The first backup of a new schedule precedes the removal of the old one, and must not bring that back. */
async function readSchedules(swarm: Swarm): Promise<Pick<ClusterSetup, 'schedule' | 'oldSchedule'>> {
  const { schedule } = await readBackupState(swarm);
  if (schedule !== null) return { schedule };

  return { schedule, oldSchedule: (await readOldSchedule(swarm)) ?? undefined };
}

export const backupSchedules: ResourceKind = {
  name: 'backup schedules',
  schema: { section: 'backup' },
  records: [backupsRecord, volumeBackupsRecord],
  plan: async ({ ws, sections }) => ({
    changes: [],
    configuration: await (await declared()).declaredScheduleChange(ws, sections.backup),
  }),
  apply: {
    usesKeys: true,
    check: async (input) => (await declared()).requireStoreAccess(input),
    finish: async (input) => (await declared()).applyDeclaredSchedule(input),
  },
  describe: async (swarm) => ({ backup: (await readBackupState(swarm)).schedule?.declared ?? undefined }),
  // The records also hold the claim of the run that takes this backup.
  backup: { omits: [backupsRecord, volumeBackupsRecord], capture: readSchedules },
  restore: {
    isRequired: (setup) => setup.schedule !== null || oldScheduleIn(setup) !== null,
    credentials: async (ws, saved) => (await resumption()).scheduleCredentials(ws, saved),
    run: async (ws, swarm, saved) => (await resumption()).resumeSchedules(ws, swarm, saved),
  },
  // Backups outlive their cluster on purpose.
  removal: null,
  detach: async (_ws, swarm) =>
    (await readBackupState(swarm)).schedule !== null
      ? ['Scheduled backups end. Existing backups stay in their destination.']
      : [],
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  afterNodesChanged: null,
  duties: [],
  problems: BACKUP_CHECKS,
};
