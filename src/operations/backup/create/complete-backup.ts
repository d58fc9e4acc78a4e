import type { Workspace } from '../../../workspace/workspace.ts';
import { describeEntry, whyNotComplete } from '../inspect-backups.ts';
import { takeFullBackup } from './create-backup.ts';

/** Backs up to the cluster's destination. Throws if the backup is partial. */
export async function takeCompleteBackup(ws: Workspace): Promise<void> {
  const { entry, to } = await takeFullBackup(ws, { recipients: [], full: false, cold: false });
  const failure = whyNotComplete(describeEntry(entry));
  if (failure !== null) throw failure;
  ws.tell('backup_note', `Backup ${entry.manifest.id} in ${to} has the new keys`);
}
