/** A cluster restore's record in its destination, where other folders find it while no manager can tell them. */
import { existsSync } from 'node:fs';

import type { Destination } from '../../swarm/backups/catalog.ts';
import { unfinishedCluster, restoreRefusal } from '../../planning/recovery/unfinished.ts';
import { ClusterRestore } from '../../schemas/restores.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { openDestination, cachedDestination } from './destination.ts';
import { clusterExists } from '../../state/cluster.ts';
import { failureIn } from '../../errors.ts';
import { readWhole, isNotFound } from '../../files/file-store.ts';
import { ownRestore } from '../../workspace/unfinished-restore.ts';
import { signDocument, readDocument } from '../../swarm/backups/keys.ts';

const MARKER = 'restoring.json';
const MARKER_BYTES_MAX = 65_536;

export function writeRestoreMarker({ store, keys }: Destination, restore: ClusterRestore | null): Promise<void> {
  return restore === null ? store.remove(MARKER) : store.put(MARKER, signDocument(keys, MARKER, restore));
}

/** Null if no restore is unfinished. */
export async function readRestoreMarker({ store, keys }: Destination): Promise<ClusterRestore | null> {
  try {
    return readDocument(keys, MARKER, String(await readWhole(store, MARKER, MARKER_BYTES_MAX)), ClusterRestore);
  } catch (error) {
    if (isNotFound(error)) return null;
    throw error;
  }
}

/** The marker in the destination that this folder knows. Warns if the destination cannot be read. */
export async function findRestoreMarker(
  ws: WorkspaceView,
): Promise<{ readonly destination: Destination; readonly restore: ClusterRestore } | null> {
  if (!existsSync(ws.cluster().files.backupKey)) return null;
  try {
    const destination = await openDestination(ws, cachedDestination(ws));
    const restore = await readRestoreMarker(destination);
    return restore && { destination, restore };
  } catch (error) {
    if (!isNotFound(error))
      ws.tell('old_backup', `Failed to check for an unfinished restore: ${failureIn(error).message}`);
    return null;
  }
}

/** Throws `refused` if any folder has begun a restore, whose machines a new swarm would take. */
export async function refuseNewSwarm(ws: WorkspaceView): Promise<void> {
  if (!clusterExists(ws.home, ws.clusterName)) return;
  const own = await ownRestore(ws);
  if (own !== undefined) throw restoreRefusal(own);

  const marker = await findRestoreMarker(ws);
  if (marker !== null) throw restoreRefusal(unfinishedCluster(marker.restore));
}
