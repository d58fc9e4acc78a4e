import type { BackupChoice, BackupDescription, VerifiedBackup } from '../backups/inspect-backups.ts';
import type { BackupDrill, BackupDrillOptions } from '../drills/drill-backup.ts';
import type { ClusterRestoreRequest } from '../recovery/cluster-tasks.ts';
import type { DataChoice } from '../recovery/data-source.ts';
import type { DestinationChoice } from '../backup-store/destination.ts';
import type { LocalSource } from '../recovery/local-data.ts';
import type { PruneResult } from '../backups/prune-backups.ts';
import type { RestoredCluster } from '../recovery/restore-cluster.ts';
import type { WorkspaceView, Workspace } from '../../workspace/workspace.ts';

export interface BackupReader {
  show(
    ws: WorkspaceView,
    choice: BackupChoice,
  ): Promise<BackupDescription & { readonly location: string; readonly abandoned?: readonly string[] }>;
  verify(ws: WorkspaceView, choice: BackupChoice, readsAll: boolean): Promise<VerifiedBackup>;
  /** Undefined if the backup lacks the data. */
  data(ws: WorkspaceView, choice: DataChoice): Promise<LocalSource | undefined>;
  drill(ws: Workspace, options: BackupDrillOptions): Promise<BackupDrill>;
  /** Returns the cluster's name. */
  restoreFolder(ws: Workspace, choice: BackupChoice): Promise<string>;
  restore(ws: Workspace, request: ClusterRestoreRequest): Promise<RestoredCluster>;
  remove(ws: Workspace, choice: DestinationChoice, ids: readonly string[]): Promise<PruneResult>;
}
