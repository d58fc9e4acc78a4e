/** The controller's duty: takes the backup that is due, and applies the retention policy. */
import { hash } from 'node:crypto';

import { failureIn, isBeltError } from '../../../errors.ts';
import type { KeepPolicy } from '../../../planning/backups/specification.ts';
import { clusterPublicKey } from '../../../state/cluster.ts';
import { type BackupState, HOLD_MS, readBackupState, updateBackupState } from '../../../swarm/backups/record.ts';
import { readRoots } from '../../../workspace/cluster-credentials.ts';
import { learnFacts } from '../../../workspace/facts/learn.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { redactorOf, controllerSecret } from '../../controller/controller-secret.ts';
import { type BackupRun, isRunning, withBackupRun } from '../../backup-schedules/backup-run.ts';
import { writeFullBackup } from './create-backup.ts';
import { describeEntry, whyNotComplete } from '../inspect-backups.ts';
import { pruneOnSchedule } from '../prune-backups.ts';
import { recordSchedule, refuseRetiredKey, STORE_SECRET } from '../../backup-store/backup-facts.ts';
import { readRestores } from '../../../swarm/records/restores.ts';
import type { WriterTarget } from '../../backup-store/destination.ts';

/** The first wait after a failure, which doubles up to the interval, ms. */
const RETRY_MS = 120_000;
/** Compacting downloads and rewrites packs, so the schedule does it once a day, ms. */
const COMPACT_MS = 86_400_000;

/** Returns why the run failed, or null. */
export async function runDueBackup(ws: Workspace): Promise<string | null> {
  const state = await withSwarm(ws, ws.cluster(), readBackupState);
  const { schedule, now } = state;
  const secret = controllerSecret(ws, STORE_SECRET);
  // `belt keep` on an operator's computer leaves the schedule to the managers.
  if (schedule === null || (secret === null && !ws.ports.env['BELT_CONTROLLER'])) return null;
  const { everyMs } = schedule;
  // After a rotation, the newest backup must not have a retired key for a whole interval.
  const { files } = ws.cluster();
  const authority = hash('sha256', `${readRoots(files)[0]} ${clusterPublicKey(files)}`).slice(0, 16);
  const isDue = state.dueAt <= now || state.dueAt > now + everyMs || state.authority !== authority;
  if (!isDue || isRunning(state, now)) return null;
  // A backup in the middle of a recovery would be partial. A hold from a wrong clock must not stop the schedule.
  const heldMs = (state.heldUntil ?? 0) - now;
  if (heldMs > 0 && heldMs <= HOLD_MS) return null;
  // Status reports the restore, and the backup stays due.
  if ((await withSwarm(ws, ws.cluster(), readRestores)).cluster?.hasEnded === false) return null;

  const finish = async (
    problem: string | null,
    nextAt = now + everyMs,
    isWritten = problem === null,
    partialAt?: number,
  ): Promise<string | null> => {
    const change = (current: BackupState, at: number): Partial<BackupState> => {
      const retryAt = at + Math.min(everyMs, RETRY_MS * 2 ** Math.min(current.failures, 20));
      const dueAt = isWritten ? nextAt : Math.min(Math.max(nextAt, at), retryAt);
      // An operator has set another schedule meanwhile.
      if (current.dueAt !== state.dueAt || current.schedule === null) return {};
      return {
        dueAt,
        authority,
        problem: problem && redactorOf(ws)(problem).slice(0, 2000),
        partialAt,
        failures: isWritten ? 0 : current.failures + 1,
      };
    };
    await withSwarm(ws, ws.cluster(), (swarm) => updateBackupState(swarm, change));
    return problem;
  };
  const target = secret === null ? null : (JSON.parse(secret) as WriterTarget);
  if (target?.to !== schedule.entry.to)
    return finish(
      `The controller has no key for ${schedule.entry.to}. Set the schedule again with belt backup schedule.`,
    );
  const backUp = async (run: BackupRun): Promise<string | null> => {
    // Another controller has taken this backup while this one waited.
    if (run.state.dueAt !== state.dueAt) return null;
    await recordSchedule(run.nodes.swarm, schedule, target.keys);
    await learnFacts(ws, run.nodes.swarm);
    refuseRetiredKey(ws, target.keys);
    const { entry } = await writeFullBackup(run, { isFull: false, resumeMs: state.failures > 0 ? everyMs : 0 }).catch(
      async (error: unknown) => {
        if (isBeltError(error, 'disk')) await applyRetention(run, schedule.entry.keep, true);
        throw error;
      },
    );
    const failure = whyNotComplete(describeEntry(entry));
    const unpruned = await applyRetention(run, schedule.entry.keep, Math.abs(now - state.compactedAt) >= COMPACT_MS);
    return finish(
      failure?.message.replaceAll('\n', ' ') ?? unpruned,
      entry.manifest.takenAt + everyMs,
      failure === null,
      failure?.code === 'partly' ? entry.manifest.takenAt : undefined,
    );
  };
  return withBackupRun(ws, target, 'Backing up', backUp).catch((error: unknown) => finish(failureIn(error).message));
}

async function applyRetention(run: BackupRun, keep: KeepPolicy, compacts: boolean): Promise<string | null> {
  try {
    const { warnings } = await pruneOnSchedule(run, keep, compacts);
    if (compacts && warnings.length === 0)
      await updateBackupState(run.nodes.swarm, (_state, now) => ({ compactedAt: now }));
    return warnings[0] ?? null;
  } catch (error) {
    return `Failed to remove old backups: ${failureIn(error).message}`;
  }
}
