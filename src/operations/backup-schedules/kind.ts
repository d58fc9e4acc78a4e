/** Backup schedules as a resource kind. The run of `belt backup` reads every kind, so its duty is above the table. */
import type { ClusterSetup } from '../backup-store/cluster-setup.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readBackupState, backupsRecord } from '../../swarm/backups/record.ts';
import { volumeBackupsRecord, readVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import { BACKUP_CHECKS } from './problems.ts';

const declared = () => import('./declared-schedule.ts');
const resumption = () => import('./resume-schedules.ts');

type Schedules = Pick<ClusterSetup, 'schedule' | 'volumeSchedule' | 'swarmSchedule'>;

async function readSchedules(swarm: Swarm): Promise<Schedules> {
  const { readSwarmSchedule } = await import('../../swarm/recovery/swarm-schedule.ts');
  return {
    schedule: (await readBackupState(swarm)).schedule,
    volumeSchedule: (await readVolumeBackups(swarm)).schedule,
    swarmSchedule: await readSwarmSchedule(swarm),
  };
}

const hasAny = ({ schedule, volumeSchedule, swarmSchedule }: Schedules): boolean =>
  (schedule ?? volumeSchedule ?? swarmSchedule) !== null;

export const backupSchedules: ResourceKind = {
  name: 'backup schedules',
  schema: { section: 'backup' },
  records: [backupsRecord, volumeBackupsRecord],
  plan: async ({ ws, sections }) => ({
    changes: [],
    configuration: await (await declared()).declaredScheduleChange(ws, sections.backup),
  }),
  apply: {
    check: async (input) => (await declared()).requireStoreAccess(input),
    finish: async (input) => (await declared()).applyDeclaredSchedule(input),
  },
  describe: async (swarm) => ({ backup: (await readBackupState(swarm)).schedule?.declared ?? undefined }),
  // The records also hold the claim of the run that takes this backup.
  backup: { omits: [backupsRecord, volumeBackupsRecord], capture: readSchedules },
  restore: {
    isRequired: hasAny,
    credentials: async (saved) => (await resumption()).scheduleCredentials(saved),
    run: async (ws, swarm, saved) => (await resumption()).resumeSchedules(ws, swarm, saved),
  },
  // Backups outlive their cluster on purpose.
  removal: null,
  detach: async (_ws, swarm) =>
    hasAny(await readSchedules(swarm)) ? ['Scheduled backups end. Existing backups stay in their destination.'] : [],
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  duties: [
    {
      name: 'volume backups',
      event: 'backup',
      recordsFailures: true,
      run: async (ws) => (await import('./superseded/volume-schedule.ts')).runDueVolumeBackup(ws),
    },
    {
      name: 'the update of cluster backups',
      event: 'backup',
      run: async (ws) => (await import('./superseded/schedule-backups.ts')).reencryptSchedule(ws),
    },
  ],
  problems: BACKUP_CHECKS,
};
