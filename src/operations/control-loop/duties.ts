/** What the controller does besides healing. */
import type { Duty } from '../../workspace/duty.ts';

export const DUTIES: readonly Duty[] = [
  { name: 'notifications', run: async (ws) => (await import('./send-notices.ts')).sendNotices(ws) },
  { name: 'image pruning', run: async (ws) => (await import('../images/disk-pressure.ts')).relieveDiskPressure(ws) },
  {
    name: 'rollouts for deploy tokens',
    run: async (ws) => (await import('../tokens/rollout-duty.ts')).runTokenRollout(ws),
  },
  {
    name: 'volume backups',
    event: 'backup',
    recordsFailures: true,
    run: async (ws) => (await import('../backups/volume-schedule.ts')).runDueVolumeBackup(ws),
  },
  {
    name: 'scheduled jobs',
    run: async (ws) => (await import('../services/scheduled-jobs.ts')).runScheduledJobs(ws),
  },
  {
    name: 'backups',
    event: 'backup',
    recordsFailures: true,
    run: async (ws) => (await import('../full-backup/scheduled-run.ts')).runDueBackup(ws),
  },
  {
    name: 'the update of cluster backups',
    event: 'backup',
    run: async (ws) => (await import('../backups/schedule-backups.ts')).reencryptSchedule(ws),
  },
];
