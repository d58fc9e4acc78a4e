/** What the controller does besides healing. */
import type { Workspace } from '../../workspace/workspace.ts';

/** A duty runs at every interval, without the lease. Two controllers can overlap, so it claims its work in a record. */
export interface Duty {
  /** Completes "The controller failed to run", such as "scheduled jobs". */
  readonly name: string;
  /** Returns why the duty failed, or null. Status shows that, or a thrown error, until the next run. */
  readonly run: (ws: Workspace) => Promise<string | null>;
  /** The event that `--hook` receives for a failure. Default: `check`. */
  readonly event?: 'backup';
  /** Set if the duty stores the failures that it returns in a record that status shows. */
  readonly recordsFailures?: true;
}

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
    run: async (ws) => (await import('../backups/scheduled-run.ts')).runDueBackup(ws),
  },
  {
    name: 'the update of cluster backups',
    event: 'backup',
    run: async (ws) => (await import('../backups/schedule-backups.ts')).reencryptSchedule(ws),
  },
];
