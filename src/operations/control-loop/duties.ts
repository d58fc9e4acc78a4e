/**
 * What the controller does besides healing.
 *
 * `belt controller install` copies the packaged CLI to each manager, where `templates/keeper/control.sh` runs it as
 * `belt --controller` on the agent's Node.js. The process decrypts a project directory into memory, and is then an
 * ordinary operator: it learns the machines from the shared records and calls `keepGroups()`. A heartbeat in a cluster
 * record selects the active one (`swarm/controller/election.ts`), but only the lease provides mutual exclusion. Every
 * lease holder shares its machine records and copies the controller to new managers (`workspace/shared-state.ts`).
 *
 * Schedules and notifications are duties. Each runs in its own loop, in a second copy of the project. A duty waits for
 * healing only if it takes the lease, as image pruning and jobs with data do.
 */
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
