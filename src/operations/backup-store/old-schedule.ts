/**
 * The schedules of belt 0.8 and earlier. Nothing runs them now, and belt cannot convert them: their store's key never
 * leaves the managers, and `belt backup schedule` requires S3 and the controller. So they stay stored, and are
 * reported, until an operator sets or disables the schedule.
 */
import { BeltError, cmd } from '../../errors.ts';
import { type Command, formatCommand } from '../../hint.ts';
import {
  bucketOf,
  intervalText,
  mergeOldSchedules,
  type OldSchedule,
  repeatCommand,
  replacementCommand,
} from '../../planning/backups/old-schedule.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import type { SwarmStatus } from '../../schemas/shapes.ts';
import { readBackupState, updateBackupState } from '../../swarm/backups/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readVolumeBackups, updateVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import { learnFacts } from '../../workspace/facts/learn.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { knownPlaces } from './store-access.ts';

export const OLD_SCHEDULE = 'backup/old-schedule';

/** `status` saves a request if the caller has it. */
export async function readOldSchedule(swarm: Swarm, status?: Pick<SwarmStatus, 'backup'>): Promise<OldSchedule | null> {
  const [{ backup }, volumes, state] = await Promise.all([
    status ?? swarm.cluster('cluster.status', {}),
    readVolumeBackups(swarm),
    readBackupState(swarm),
  ]);
  return mergeOldSchedules({ swarm: backup, volumes: volumes.schedule, restored: state.oldSchedule });
}

/** Lets a restored cluster report the schedule that its backup had. Returns the warning for the restore. */
export async function noteOldSchedule(ws: WorkspaceView, swarm: Swarm, oldSchedule: OldSchedule): Promise<string> {
  await updateBackupState(swarm, () => ({ oldSchedule }));

  const { command } = await replacementFor(ws, swarm, oldSchedule);
  return `The ${describe(oldSchedule)} no longer runs. Replace it with ${formatCommand(command)}`;
}

/** The same for a state file that the managers wrote, which only proves that there was a schedule. */
export async function noteScheduleOfFile(ws: WorkspaceView, swarm: Swarm): Promise<void> {
  const to = knownPlaces(ws).map((place) => place.to);
  await updateBackupState(swarm, ({ schedule }) =>
    schedule === null ? { oldSchedule: { everyMs: null, keep: null, to: to.slice(0, 1), recipients: [] } } : {},
  );
}

export async function clearOldSchedules(swarm: Swarm): Promise<void> {
  if ((await readOldSchedule(swarm)) === null) return;

  await swarm.cluster('backups.schedule', { schedule: null });
  if ((await readVolumeBackups(swarm)).schedule !== null)
    await updateVolumeBackups(swarm, (record) => ({ ...record, schedule: null }));
  await updateBackupState(swarm, () => ({ oldSchedule: undefined }));
}

function describe({ everyMs, to }: OldSchedule): string {
  const words = everyMs === null ? [] : [`every ${intervalText(everyMs)}`];
  if (to.length > 0) words.push(`to ${to.join(' and ')}`);
  return `backup schedule of belt 0.8 or earlier${words.length === 0 ? '' : ` (${words.join(' ')})`}`;
}

interface Replacement {
  readonly command: Command;
  readonly advice: string;
}

async function replacementFor(ws: WorkspaceView, swarm: Swarm, old: OldSchedule): Promise<Replacement> {
  const { schedule } = await readBackupState(swarm);
  if (schedule !== null)
    return {
      command: repeatCommand(schedule.entry),
      advice: 'This keeps the current schedule, and removes the old one.',
    };

  await learnFacts(ws, swarm);
  const bucket = bucketOf(old);
  const place = knownPlaces(ws).find(({ to }) => to === bucket);
  const store =
    bucket === undefined
      ? 'A schedule requires an S3-compatible store, so fill in its bucket.'
      : "Set the store's key in the environment, or pass --store-key.";
  const off = formatCommand(cmd`belt backup schedule --every off`);
  return {
    command: replacementCommand(old, place),
    advice: `${store} Each additional key that must open the backups requires --recipient. To continue without scheduled backups, run ${off}.`,
  };
}

/** Throws `refused` if an upgrade of the agents would stop scheduled backups. */
export async function refuseOldSchedule(ws: WorkspaceView, swarm: Swarm): Promise<void> {
  const old = await readOldSchedule(swarm);
  if (old === null) return;

  const { command, advice } = await replacementFor(ws, swarm, old);
  throw new BeltError(
    'refused',
    `The cluster has a ${describe(old)}, which upgraded agents do not run. Replace it first.`,
    {
      hint: { commands: [command], text: advice },
    },
  );
}

/** For a recovery, which upgrades the agents although that stops their schedule. */
export async function warnOfOldSchedule(ws: WorkspaceView, swarm: Swarm): Promise<void> {
  const old = await readOldSchedule(swarm);
  if (old === null) return;

  const { command } = await replacementFor(ws, swarm, old);
  ws.tell('old_backup', `The ${describe(old)} no longer runs. Replace it with ${formatCommand(command)}`);
}

export async function oldScheduleProblem(ws: WorkspaceView, swarm: Swarm, old: OldSchedule): Promise<Problem> {
  const { command } = await replacementFor(ws, swarm, old);
  return warning(OLD_SCHEDULE, `The ${describe(old)} no longer runs`, command);
}
