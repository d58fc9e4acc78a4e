/** Restores the images in a state file of belt 0.8 or earlier. */
import { failureIn } from '../../errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { imageStores } from '../../swarm/images/catalog.ts';
import type { BackupImages } from '../../swarm/recovery/backup-archive.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { memoryBlob } from '../engines/local-image.ts';
import { publishImages, uploadBlobs } from './push-images.ts';
import { warnOfStoredKeys } from '../keys/stored-images.ts';

/** Uploads the images of a backup. A failure must not stop a restore, so it resolves with warnings. Safe to repeat. */
export async function restoreImages(ws: Workspace, swarm: Swarm, backup: BackupImages | undefined): Promise<string[]> {
  if (backup === undefined || backup.images.length === 0) return [];
  try {
    swarm.forgetSurvey();
    const stores = await imageStores(swarm, ws.signal);
    await uploadBlobs(stores, layersOf(backup), ws.signal);
    await publishImages(ws, swarm, stores, backup.images);
    await warnOfStoredKeys(ws, swarm, backup.images);
    return [];
  } catch (error) {
    return [
      `Failed to restore the images: ${failureIn(error).message}. Rerun the restore, or deploy the stacks again.`,
    ];
  }
}

export const layersOf = (backup: BackupImages | undefined): ReturnType<typeof memoryBlob>[] =>
  [...(backup?.blobs.values() ?? [])].map(memoryBlob);
