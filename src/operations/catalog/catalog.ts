/** The one catalog behind `belt backup`: the backups of every format, each with its reader. */
import { restoreClusterFolder, restoreCluster } from '../recovery/restore-cluster.ts';
import type { BackupReader } from './reader.ts';
import { BeltError } from '../../errors.ts';
import type { DestinationChoice } from '../backup-store/destination.ts';
import { type PruneResult, removeBackupsById } from '../backups/prune-backups.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { verifyEntry, describerIn, chooseEntry } from '../backups/inspect-backups.ts';
import { drillFullBackup } from '../drills/drill-backup.ts';
import { isOlderId } from '../recovery/older-backups.ts';
import { localSource } from '../recovery/local-data.ts';
import { olderReader } from './older-reader.ts';
import { chooseVersion } from '../recovery/data-source.ts';

const manifestReader: BackupReader = {
  async show(ws, choice) {
    const { entry, catalog, destination } = await chooseEntry(ws, { ...choice, anyCluster: true });
    return { ...describerIn(catalog)(entry), location: destination.store.location };
  },
  verify: verifyEntry,
  async data(ws, choice) {
    const chosen = await chooseEntry(ws, { ...choice, anyCluster: true });
    const version = chooseVersion(chosen, choice, null);
    return version && localSource(chosen.destination, version);
  },
  drill: drillFullBackup,
  restoreFolder: restoreClusterFolder,
  restore: restoreCluster,
  remove: removeBackupsById,
};

export const readerOf = (id: string): BackupReader => (isOlderId(id) ? olderReader : manifestReader);

/** Throws `usage` for IDs of several formats, because each format has its own checks and confirmation. */
export function removeFromCatalog(
  ws: Workspace,
  choice: DestinationChoice,
  ids: readonly string[],
): Promise<PruneResult> {
  const [reader = manifestReader, other] = new Set(ids.map(readerOf));
  if (other !== undefined)
    throw new BeltError(
      'usage',
      'Remove the files of belt swarm backup and belt volume backup with a separate command',
    );
  return reader.remove(ws, choice, ids);
}
