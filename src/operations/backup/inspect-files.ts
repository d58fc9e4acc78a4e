/** Describes the state files and volume archives of belt 0.8 and earlier like a full backup. */
import { timeOfStamp } from '../../planning/volumes/backups.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type OpenBackup, readBackup, verifyOpenBackup } from '../backup-store/backup-files.ts';
import type { FileEntry } from '../backup-store/formats/separate-files.ts';
import type { BackupChoice } from '../backup-store/list-backups.ts';
import type { ListedBackup } from './inspect-backups.ts';

/** The file with the cluster's state. Null for a run of volume archives. */
export async function openStateFile(
  ws: WorkspaceView,
  { open, files: [file] }: FileEntry,
  { force = false, ...choice }: BackupChoice & { readonly isCheck?: boolean },
): Promise<OpenBackup | null> {
  if (file === undefined) return null;
  return verifyOpenBackup(open ?? (await readBackup(ws, file, { ...choice, force })), { force });
}

/** Without `open`, the numbers of nodes and services are unknown. */
export function describeFile(
  ws: WorkspaceView,
  entry: FileEntry,
  open: Pick<OpenBackup, 'backup'> | null,
): ListedBackup {
  const { id, format, condition, problems, archives } = entry;
  const takenAt = new Date(timeOfStamp(id)).toISOString();
  return {
    id,
    name: null,
    format,
    cluster: open?.backup.agents.clusterName ?? ws.clusterName,
    takenAt,
    status: condition,
    problems,
    warnings: [],
    nodes: open?.backup.agents.nodes.length ?? 0,
    services: open?.backup.docker?.facts.holds?.services ?? null,
    images: [],
    data: archives.map(({ volume: name, node, bytes, file, stamp }) => ({
      name,
      node,
      bytes,
      file,
      format: 'archive',
      savedAt: new Date(timeOfStamp(stamp)).toISOString(),
    })),
    releases: [],
    addedBytes: archives.reduce((sum, { bytes }) => sum + bytes, 0),
    held: null,
    abandoned: archives.filter(({ isCurrent }) => !isCurrent).map(({ volume }) => volume),
  };
}
