/** What the controller does besides healing. */
import type { Duty } from '../../workspace/duty.ts';
import { KINDS } from '../resources/kinds.ts';

export const DUTIES: readonly Duty[] = [
  { name: 'image pruning', run: async (ws) => (await import('../images/disk-pressure.ts')).relieveDiskPressure(ws) },
  ...KINDS.flatMap(({ duties }) => duties),
  {
    name: 'scheduled jobs',
    run: async (ws) => (await import('../services/scheduled-jobs.ts')).runScheduledJobs(ws),
  },
  {
    name: 'backups',
    event: 'backup',
    recordsFailures: true,
    run: async (ws) => (await import('../backup/create/scheduled-run.ts')).runDueBackup(ws),
  },
];
