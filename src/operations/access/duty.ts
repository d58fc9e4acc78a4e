/** The controller's duty: finishes the withdrawals that require no operator, and keeps the destination's record current. */
import { RECORD_WORK } from '../../planning/facts/withdrawals.ts';
import { failureIn } from '../../errors.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { unfinishedWork } from '../../workspace/withdrawals.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { STORE_SECRET } from '../backup-store/backup-facts.ts';
import { openWriter, type WriterTarget } from '../backup-store/destination.ts';
import { hasBackups, writeWithdrawals } from '../backup-store/save-access.ts';
import { controllerSecret } from '../controller/controller-secret.ts';
import { dueWithdrawals, finishWithdrawal, recordWithdrawals } from './finish-withdrawals.ts';
import { noticeReplacedKeys } from './retire-keys.ts';
import { WITHDRAWALS } from './ways.ts';

/** Status reports the work that is left, so a machine that is still off is no failure of the duty. */
export async function runWithdrawals(ws: Workspace): Promise<null> {
  if (!ws.ports.env['BELT_CONTROLLER'] || (await confirmFacts(ws, { readOnly: true })) !== null) return null;

  for (const withdrawal of dueWithdrawals(ws).filter(({ byController }) => byController))
    await finishWithdrawal(ws, withdrawal).catch(failureIn);

  if (hasBackups(ws)) await noticeReplacedKeys(ws, WITHDRAWALS).catch(failureIn);
  const secret = controllerSecret(ws, STORE_SECRET);
  if (secret !== null && RECORD_WORK in unfinishedWork(ws)) {
    const destination = await openWriter(ws, JSON.parse(secret) as WriterTarget);
    await recordWithdrawals(ws, () => writeWithdrawals(ws, [destination]));
  }
  return null;
}
