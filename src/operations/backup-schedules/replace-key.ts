/** Gives a cluster a backup key that a former member does not know. */
import { lookFor } from '../../concurrency/poll.ts';
import { BeltError } from '../../errors.ts';
import { hasRunningBackup, readBackupState } from '../../swarm/backups/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { noteFacts } from '../../workspace/facts/publish.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { KEY_FACT } from '../backup-store/backup-facts.ts';
import { addBackupKey, backupKeyIds } from './new-key.ts';
import { setBackupSchedule } from './schedule.ts';

/** Long enough to notice that the managers cannot write the new folder, ms. */
const FIRST_BACKUP_MS = 60_000;
const RUNNING_BACKUP = { forMs: 3_600_000, everyMs: 1_000 } as const;

interface KeyReplacement {
  /** The IDs of the keys to replace. */
  readonly retired: readonly string[];
  /** The age public keys that must not get the new one. */
  readonly leaving: readonly string[];
}

async function switchKey(ws: Workspace, { retired, leaving }: KeyReplacement): Promise<void> {
  const { files } = ws.cluster();
  const [newest] = await backupKeyIds(files);
  if (newest === undefined || retired.includes(newest)) await addBackupKey(ws);

  const [id] = await backupKeyIds(files);
  const { schedule } = await withSwarm(ws, ws.cluster(), readBackupState);
  if (schedule?.entry.to.endsWith(`/key-${id}`)) return;

  // The running schedule still has the former key. Naming its destination keeps belt from learning that key again.
  noteFacts(ws, { [KEY_FACT]: { id, scheduledTo: schedule?.entry.to ?? null } });
  const failure = await confirmFacts(ws);
  if (failure !== null)
    throw new BeltError(failure.code, `Failed to record the new backup key: ${failure.message}`, { cause: failure });
  if (schedule === null) return;

  const given = schedule.declared ?? schedule.entry;
  const recipients = given.recipients?.filter((key) => !leaving.includes(key));
  const entry = recipients === undefined ? given : { ...given, recipients };
  await setBackupSchedule(ws, { entry, isDeclared: schedule.declared !== null, waitMs: FIRST_BACKUP_MS });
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

/** Safe to rerun. Does nothing if the former members knew no backup key. */
export async function replaceBackupKey(ws: Workspace, replacement: KeyReplacement): Promise<void> {
  if (replacement.retired.length === 0) return;

  await switchKey(ws, replacement);
  await withSwarm(ws, ws.cluster(), (swarm) => awaitRunningBackup(ws, swarm));
}
