/** Scheduled volume backups. The schedule is stored in the cluster, and the controller (`belt keep`) runs it. */
import { failureIn } from '../../../errors.ts';
import { readVolumeBackups, updateVolumeBackups } from '../../../swarm/volumes/backup-record.ts';
import type { VolumeSchedule } from '../../../swarm-agent/protocol/volume-backups.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { backUpVolumes, type VolumeBackupRequest, type VolumeBackupResult } from './back-up-volumes.ts';
import { reencryptSchedule } from './schedule-backups.ts';
import { redactorOf } from '../../controller/controller-secret.ts';

/** The longest wait before a failed or interrupted run is repeated, ms. */
const RETRY_MS = 900_000;

function setSchedule(ws: Workspace, change: (schedule: VolumeSchedule | null, now: number) => VolumeSchedule | null) {
  return withSwarm(ws, ws.cluster(), (swarm) =>
    updateVolumeBackups(swarm, (record, now) => ({ ...record, schedule: change(record.schedule, now) })),
  );
}

/** Takes the first backup, which tests the destination, and sets the schedule unless that failed entirely. */
export async function scheduleVolumeBackups(
  ws: Workspace,
  request: VolumeBackupRequest & { readonly everyMs: number; readonly keep: number },
): Promise<VolumeBackupResult> {
  const result = await backUpVolumes(ws, request);
  if (result.failure !== null && result.backups.length === 0) throw result.failure;
  const { everyMs, keep, to, volumes, recipients } = request;
  const schedule = { everyMs, keep, to, volumes: [...volumes], recipients: [...recipients] };
  await setSchedule(ws, (_old, now) =>
    afterRun(schedule, result.failure && redactorOf(ws)(result.failure.message), now),
  );
  const problem = await reencryptSchedule(ws);
  if (problem !== null) ws.tell('old_backup', problem);
  return result;
}

export const endVolumeSchedule = (ws: Workspace): Promise<void> => setSchedule(ws, () => null);

function afterRun(
  schedule: Omit<VolumeSchedule, 'dueAt' | 'problem'>,
  problem: string | null,
  now: number,
): VolumeSchedule {
  const waitMs = problem === null ? schedule.everyMs : Math.min(schedule.everyMs, RETRY_MS);
  return { ...schedule, dueAt: now + waitMs, problem: problem?.slice(0, 2000) ?? null };
}

/** Runs the scheduled backup if it is due. Returns why it failed, or null. */
export async function runDueVolumeBackup(ws: Workspace): Promise<string | null> {
  const { schedule: current } = await withSwarm(ws, ws.cluster(), readVolumeBackups);
  if (current === null) return null;
  // The directory is on an operator's computer, where `belt keep` can still run the schedule.
  if (ws.ports.env['BELT_CONTROLLER'] && current.to?.startsWith('s3://') !== true)
    return 'The controller on the managers only runs volume backups to S3. Run belt keep on your computer, or change --to.';
  const claim: { schedule?: VolumeSchedule | undefined; at?: number } = {};
  // Moving the due time first keeps a second controller from starting the same run.
  await setSchedule(ws, (schedule, now) => {
    claim.schedule = schedule !== null && schedule.dueAt <= now ? schedule : undefined;
    claim.at = now;
    return claim.schedule ? { ...claim.schedule, dueAt: now + Math.min(claim.schedule.everyMs, RETRY_MS) } : schedule;
  });
  if (claim.schedule === undefined) return null;
  // A retry that repeated the healthy volumes would use up their history.
  const freshMs = claim.schedule.problem === null ? 0 : claim.schedule.everyMs;
  const failure = await backUpVolumes(ws, { ...claim.schedule, freshMs }).then((result) => result.failure, failureIn);
  const problem = failure && redactorOf(ws)(failure.message);
  await setSchedule(
    ws,
    (schedule, now) => schedule && afterRun(schedule, problem, problem === null ? (claim.at ?? now) : now),
  );
  return problem;
}
