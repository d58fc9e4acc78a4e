/** Replaces a retired backup key. Only an operator's command does that, because the operator must save the new one. */
import { lookFor } from '../../concurrency/poll.ts';
import { BeltError } from '../../errors.ts';
import { hasRunningBackup, readBackupState } from '../../swarm/backups/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { retiredIds, unfinishedWork } from '../../workspace/withdrawals.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { BACKUP_KEY } from '../backup-store/backup-facts.ts';
import { readClusterKey } from './cluster-key.ts';
import { backupKeyIds, leaveRetiredKey } from './new-key.ts';
import { setBackupSchedule } from './schedule.ts';

/** Long enough to notice that the managers cannot write the new folder, ms. */
const FIRST_BACKUP_MS = 60_000;
const RUNNING_BACKUP = { forMs: 3_600_000, everyMs: 1_000 } as const;

/** Undefined if the cluster has no backup key. belt 0.8 and earlier did not record the ID. */
export async function currentKeyId(ws: Workspace): Promise<string | undefined> {
  const recorded = (await hasSwarm(ws)) ? (await readClusterKey(ws)).id : undefined;
  return recorded ?? (await backupKeyIds(ws.cluster().files))[0];
}

async function switchKey(ws: Workspace): Promise<void> {
  const { schedule } = await withSwarm(ws, ws.cluster(), readBackupState);
  const id = await leaveRetiredKey(ws, schedule?.entry.to ?? null);
  if (schedule === null || schedule.entry.to.endsWith(`/key-${id}`)) return;

  const entry = schedule.declared ?? schedule.entry;
  await setBackupSchedule(ws, {
    entry,
    isDeclared: schedule.declared !== null,
    isConfirmed: true,
    waitMs: FIRST_BACKUP_MS,
  });
}

/** A backup that began with the former key would otherwise store the keys that are rotated next. */
async function awaitRunningBackup(ws: Workspace, swarm: Swarm): Promise<void> {
  const { run } = await readBackupState(swarm);
  const hasEnded = async (): Promise<true | null> => {
    const state = await readBackupState(swarm);
    return hasRunningBackup(state, state.now) && state.run?.token === run?.token ? null : true;
  };
  if (await hasEnded()) return;

  const ended = await ws.during('backup', 'Waiting for the running backup', null, () =>
    lookFor(hasEnded, RUNNING_BACKUP, ws.signal),
  );
  if (ended === null) throw new BeltError('locked', 'A backup is still running', { hint: { rerun: true } });
}

/** Safe to rerun. */
export async function replaceBackupKey(ws: Workspace): Promise<void> {
  const retired = retiredIds(ws, BACKUP_KEY);
  if (retired.length === 0 || !(await hasSwarm(ws))) return;
  if (!(BACKUP_KEY in unfinishedWork(ws)) && !retired.includes((await currentKeyId(ws)) ?? '')) return;

  try {
    await switchKey(ws);
  } finally {
    await withSwarm(ws, ws.cluster(), (swarm) => awaitRunningBackup(ws, swarm));
  }
}
