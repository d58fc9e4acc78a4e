/** A restore may only have keys that were retired after its backup. It starts the services first, and then replaces them. */
import { BeltError, failureIn } from '../../../errors.ts';
import { RESTORED_ROOTS } from '../../../planning/facts/withdrawals.ts';
import { doWork, recordAccess } from '../../../workspace/withdrawals.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { hasStore } from '../../../workspace/write-keys.ts';
import { dueSteps, dueWithdrawals, tryWithdrawals, unfinishedError } from '../../access/finish-withdrawals.ts';
import { rootIds } from '../../access/replace-authority.ts';
import { BACKUP_WORK, findRetired } from '../../access/retire-keys.ts';
import { WAYS_IN, withdrawalsOf } from '../../access/ways.ts';
import { saveKeys } from '../../backup-store/saved-keys.ts';

const REPLACED = withdrawalsOf(WAYS_IN.filter(({ restore }) => restore === 'replaced'));
const PAUSED = withdrawalsOf(WAYS_IN.filter(({ restore }) => restore === 'paused'));

/** Makes the replacement of every retired key in use due, so that status reports it even if the restore fails later. */
export async function noteRetiredKeys(ws: Workspace): Promise<void> {
  await recordAccess(ws, { retired: { [RESTORED_ROOTS]: rootIds(ws.cluster().files) } });

  const retired = await findRetired(ws, [...REPLACED, ...PAUSED]);
  const due = retired.filter((one) => !dueWithdrawals(ws).includes(one)).map(({ id }) => id);
  if (due.length > 0) await recordAccess(ws, { due: [...due, BACKUP_WORK] });

  // The record in the destination may be from the middle of a replacement that has finished since.
  const finished = PAUSED.filter((one) => dueWithdrawals(ws).includes(one) && !retired.includes(one));
  for (const { id } of finished) await doWork(ws, [id], () => Promise.resolve());
}

async function replace(ws: Workspace): Promise<BeltError | null> {
  await noteRetiredKeys(ws);
  if (dueSteps(ws).length === 0) return null;

  const due = dueWithdrawals(ws).filter((one) => !PAUSED.includes(one));
  const rotations = due.filter(({ sharedKeys }) => sharedKeys !== null).map(({ summary }) => summary);
  if (rotations.length > 0)
    ws.tell('old_backup', `The backup has retired keys, so belt will now ${rotations.join('; ')}`);

  const saving = hasStore(ws) ? ws : ws.with({ saveKeys: (changes) => saveKeys(ws, changes) });
  const failures = await tryWithdrawals(saving, due, { takesBackup: true });
  const error = unfinishedError(
    failures,
    dueSteps(ws).map(({ summary }) => summary),
  );
  if (error === null || !dueWithdrawals(ws).some((one) => PAUSED.includes(one))) return error;

  const paused = 'Backups are paused, because the backup key is retired, and a restore never creates one.';
  const advice = `Run this command in a folder that you keep. If you have the current key, first put it at the top of ${ws.cluster().files.backupKey}.`;
  return new BeltError('partly', `${paused}\n${error.message}`, { hint: { ...error.hint, text: advice } });
}

/** Returns what is left, or null. */
export async function replaceRetiredKeys(ws: Workspace): Promise<BeltError | null> {
  if (ws.choice.dryRun) return null;
  const left = await replace(ws).catch((error: unknown) =>
    unfinishedError([{ summary: 'look for retired keys', error: failureIn(error) }]),
  );
  ws.signal.throwIfAborted();
  return left;
}

/** Adds what is left of the withdrawals to a restore's own failure. */
export function withRetiredKeys(failure: BeltError | null, left: BeltError | null): BeltError | null {
  if (failure === null || left === null) return failure ?? left;
  return new BeltError('partly', `${failure.message}\n${left.message}`, { cause: failure, hint: failure.hint });
}
