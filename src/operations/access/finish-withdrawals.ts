/** Does the work that a withdrawal of access has left, in the order of the table. It is safe to rerun. */
import { assert, BeltError, cmd, failureIn } from '../../errors.ts';
import { formatHint } from '../../hint.ts';
import { RECORD_WORK, SETTING_WORK } from '../../planning/facts/withdrawals.ts';
import { doWork, unfinishedWork } from '../../workspace/withdrawals.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { hasBackups, saveWithdrawals } from '../backup-store/save-access.ts';
import type { KindPorts } from '../declaration/kind-hooks.ts';
import type { Withdrawal } from '../declaration/way-in.ts';
import { BACKUP_WORK, retireUnread, UNREAD_WORK } from './retire-keys.ts';
import { WAYS_IN, WITHDRAWALS, withdrawalsOf } from './ways.ts';

export const ROTATION_MS = 300_000;
export const FINISH = cmd`belt access finish`;

const RECORD_SUMMARY = 'record the withdrawn access in the backup destination';
const BACKUP_SUMMARY = 'take a backup with the new keys';

const isSettingOf = ({ settings }: Withdrawal, work: string): boolean =>
  work.startsWith(SETTING_WORK) && settings?.test(work.slice(SETTING_WORK.length)) === true;

/** The names of the due work that a withdrawal finishes. */
const workOf = (ws: WorkspaceView, withdrawal: Withdrawal): string[] =>
  Object.keys(unfinishedWork(ws)).filter(
    (work) => work.replace(UNREAD_WORK, '') === withdrawal.id || isSettingOf(withdrawal, work),
  );

const isDue = (ws: WorkspaceView, withdrawal: Withdrawal): boolean => workOf(ws, withdrawal).length > 0;

export const dueWithdrawals = (ws: WorkspaceView): Withdrawal[] => WITHDRAWALS.filter((one) => isDue(ws, one));

/** What is left to do, in order. */
export function dueSteps(ws: WorkspaceView): Pick<Withdrawal, 'id' | 'summary'>[] {
  const due = unfinishedWork(ws);
  const steps: Pick<Withdrawal, 'id' | 'summary'>[] = dueWithdrawals(ws);
  if (RECORD_WORK in due) steps.unshift({ id: RECORD_WORK, summary: RECORD_SUMMARY });
  if (BACKUP_WORK in due) steps.push({ id: BACKUP_WORK, summary: BACKUP_SUMMARY });
  return steps;
}

export interface Failure {
  readonly summary: string;
  readonly error: BeltError;
}

/** A setting such as `protected` is in force once it is stored, so its record is all the work. */
export function recordWithdrawals(ws: Workspace, save: () => Promise<void> = () => saveWithdrawals(ws)): Promise<void> {
  const isEnforced = (work: string): boolean => WITHDRAWALS.some((withdrawal) => isSettingOf(withdrawal, work));
  const guards = Object.keys(unfinishedWork(ws)).filter((work) => work.startsWith(SETTING_WORK) && !isEnforced(work));
  return doWork(ws, [RECORD_WORK, ...guards], save);
}

async function backUp(ws: Workspace & { readonly ports: KindPorts }): Promise<void> {
  assert(ws.ports.takeBackup !== undefined, 'the ports of an operation come from withKinds()');
  if (hasBackups(ws)) await ws.ports.takeBackup(ws);
}

export async function finishWithdrawal(
  ws: Workspace,
  withdrawal: Withdrawal,
  timeoutMs: number = ROTATION_MS,
): Promise<void> {
  await retireUnread(ws, withdrawal);
  await doWork(ws, workOf(ws, withdrawal), () => withdrawal.finish(ws, { timeoutMs }));
}

/** A backup key that is still retired stops all backups, so it exposes no new key. */
const GIVES_ROOT = withdrawalsOf(WAYS_IN.filter(({ restore }) => restore === 'replaced')).filter(
  ({ isLast }) => !isLast,
);

/** Continues after a failure, because every step that succeeds shuts one way in. Returns the failures. */
export async function tryWithdrawals(
  ws: Workspace,
  withdrawals: readonly Withdrawal[],
  { timeoutMs = ROTATION_MS, takesBackup = false } = {},
): Promise<Failure[]> {
  const dueBefore = dueWithdrawals(ws);
  const failures: Failure[] = [];
  const attempt = async (summary: string, act: () => Promise<void>): Promise<void> => {
    const error = await act().catch(failureIn);
    ws.signal.throwIfAborted();
    if (error !== undefined) failures.push({ summary, error });
  };

  // The cluster may be lost during a rotation. A failure here is reported by the second attempt.
  const hasRotations = withdrawals.some(({ sharedKeys }) => sharedKeys !== null);
  if (hasRotations && RECORD_WORK in unfinishedWork(ws)) await recordWithdrawals(ws).catch(failureIn);

  // One step can make a later one due, as a member's removal does with the revocations.
  for (const withdrawal of WITHDRAWALS) {
    const isFollowUp = withdrawal.byController === true && !dueBefore.includes(withdrawal) && isDue(ws, withdrawal);
    if (!withdrawals.includes(withdrawal) && !isFollowUp) continue;
    if (withdrawal.isLast && dueWithdrawals(ws).some((one) => GIVES_ROOT.includes(one))) continue;
    await attempt(withdrawal.summary, () => finishWithdrawal(ws, withdrawal, timeoutMs));
  }

  if (RECORD_WORK in unfinishedWork(ws)) await attempt(RECORD_SUMMARY, () => recordWithdrawals(ws));
  const hasNewKeys = dueWithdrawals(ws).every(({ sharedKeys }) => sharedKeys === null);
  if (takesBackup && hasNewKeys && BACKUP_WORK in unfinishedWork(ws))
    await attempt(BACKUP_SUMMARY, () => doWork(ws, [BACKUP_WORK], () => backUp(ws)));
  return failures;
}

function describeFailure({ summary, error: { message, hint } }: Failure): string {
  const commands = (hint?.commands ?? []).filter((command) => command.join() !== FINISH.join());
  const advice = formatHint({ commands, text: hint?.text });
  return `Failed to ${summary}: ${message}${advice === '' ? '' : `\n  ${advice}`}`;
}

/** Null if nothing has failed, and no step is `waiting`. */
export function unfinishedError(failures: readonly Failure[], waiting: readonly string[] = []): BeltError | null {
  const others = waiting.filter((summary) => !failures.some((failure) => failure.summary === summary));
  if (failures.length + others.length === 0) return null;

  const lines = ['Access that was taken away may still work.', ...failures.map(describeFailure)];
  if (others.length > 0) lines.push(`Still to do: ${others.join('; ')}`);
  return new BeltError('partly', lines.join('\n'), { cause: failures[0]?.error, hint: FINISH });
}

/** Finishes these withdrawals, and the backup that follows them. Throws `partly` while any work is left. */
export async function finishWithdrawals(
  ws: Workspace,
  withdrawals: readonly Withdrawal[],
  timeoutMs: number = ROTATION_MS,
): Promise<void> {
  const failures = await tryWithdrawals(ws, withdrawals, { timeoutMs, takesBackup: true });
  const error = unfinishedError(
    failures,
    dueSteps(ws).map(({ summary }) => summary),
  );
  if (error !== null) throw error;
}

/** A change that only widens access has no work of its own, so a destination that misses it is a warning. */
async function saveWiderAccess(ws: Workspace): Promise<void> {
  const failure = await saveWithdrawals(ws).catch(failureIn);
  if (failure !== undefined)
    ws.tell(
      'old_backup',
      `${failure.message}. Until the next backup, a restore in another directory undoes this change.`,
    );
}

/**
 * Ends a command that has changed access: enforces the stricter settings, and updates the backup destination. It never
 * replaces a key, because no plan has named that. Throws `partly`.
 */
export async function finishCommand(ws: Workspace): Promise<void> {
  const settings = dueWithdrawals(ws).filter((one) => one.settings !== undefined);
  if (!(RECORD_WORK in unfinishedWork(ws)) && ws.unsaved.hasAccessChange) await saveWiderAccess(ws);

  const error = unfinishedError(await tryWithdrawals(ws, settings));
  if (error !== null) throw error;
}
