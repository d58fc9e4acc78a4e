/** A recipient has a copy of the backup key, so taking one off the schedule retires that key. */
import { RECORD_WORK } from '../../planning/facts/withdrawals.ts';
import type { BackupEntry } from '../../planning/backups/specification.ts';
import { operatorKeys } from '../../planning/members/members.ts';
import { type StoredSchedule, updateBackupState } from '../../swarm/backups/record.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { recordAccess } from '../../workspace/withdrawals.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { sharedStore } from '../../workspace/write-keys.ts';
import { BACKUP_KEY } from '../backup-store/backup-facts.ts';
import { readClusterKey } from './cluster-key.ts';

/** The recipients who lose their access if `next` replaces the schedule. A store's operators keep the key anyway. */
export function leavingRecipients(
  ws: WorkspaceView,
  current: StoredSchedule | null,
  next: BackupEntry | 'off',
): string[] {
  const staying = [...(next === 'off' ? [] : (next.recipients ?? [])), ...operatorKeys(sharedStore(ws)?.members ?? {})];
  return (current?.entry.recipients ?? []).filter((key) => !staying.includes(key));
}

/** Keeps whoever replaces the key next from giving it to these recipients. */
export async function dropRecipients(ws: Workspace, leaving: readonly string[]): Promise<void> {
  const without = (entry: BackupEntry): BackupEntry => {
    const { recipients = [], ...rest } = entry;
    const staying = recipients.filter((key) => !leaving.includes(key));
    if (staying.length === recipients.length) return entry;
    return staying.length === 0 ? rest : { ...rest, recipients: staying };
  };

  await withSwarm(ws, ws.cluster(), (swarm) =>
    updateBackupState(swarm, ({ schedule }) => ({
      schedule: schedule && {
        ...schedule,
        entry: without(schedule.entry),
        declared: schedule.declared && without(schedule.declared),
      },
    })),
  );
}

/** The key is retired first. After a crash in between, the schedule still names the recipients, so a rerun finds them. */
export async function withdrawRecipients(ws: Workspace, leaving: readonly string[]): Promise<void> {
  const { id } = await readClusterKey(ws);
  await recordAccess(ws, { retired: { [BACKUP_KEY]: id === undefined ? [] : [id] }, due: [RECORD_WORK, BACKUP_KEY] });
  await dropRecipients(ws, leaving);
}
