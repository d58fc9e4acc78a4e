/** Copies the cluster's stored images into a backup, and back. */
import { BeltError, cmd, failureIn } from '../../errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { holdersOf, imageStores, readCatalog, storeStatuses } from '../../swarm/images/catalog.ts';
import type { ImageStore } from '../../swarm/images/store-client.ts';
import type { BackupImages } from '../../swarm/recovery/backup-archive.ts';
import { blobsOf, IMAGE_LIMITS } from '../../swarm-agent/protocol/images.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { memoryBlob } from '../engines/local-image.ts';
import { publishImages, uploadBlobs } from './push-images.ts';
import { warnOfStoredKeys } from '../keys/stored-images.ts';

/** A backup is built and opened in memory. */
const BACKUP_BYTES_MAX = 1_000_000_000;

/** Downloads and verifies all stored images. Throws `refused` if they are too large, and `failed` if one is missing. */
export async function downloadImages(ws: Workspace, swarm: Swarm): Promise<BackupImages> {
  const [images, stores] = await Promise.all([readCatalog(swarm), imageStores(swarm, ws.signal)]);
  const statuses = images.length === 0 ? [] : await storeStatuses(stores, null, ws.signal);
  const blobs = new Map<string, Uint8Array>();
  let total = 0;
  const download = async (
    from: readonly ImageStore[],
    digest: string,
    bytesMax: number,
    name: string,
  ): Promise<Uint8Array> => {
    for (const store of from) {
      const content = blobs.get(digest) ?? (await store.download(digest, bytesMax).catch(() => null));
      ws.signal.throwIfAborted();
      if (content === null || (!blobs.has(digest) && memoryBlob(content).digest !== digest)) continue;
      blobs.set(digest, content);
      return content;
    }
    throw new BeltError('failed', `No reachable manager has a complete copy of image ${name}`, {
      hint: cmd`belt image ls`,
    });
  };
  await ws.during('backup', 'downloading images', images.length, async (report) => {
    for (const [done, image] of images.entries()) {
      report({ done, note: image.name });
      const from = stores.filter(({ manager }) => holdersOf(statuses, image).includes(manager));
      const manifest = await download(from, image.digest, IMAGE_LIMITS.manifestBytes, image.name);
      for (const { digest, size } of blobsOf(Buffer.from(manifest).toString())) {
        total += blobs.has(digest) ? 0 : size;
        if (total > BACKUP_BYTES_MAX)
          throw new BeltError('refused', 'The stored images exceed the limit of 1 GB for a backup', {
            hint: cmd`belt image prune --dry-run`,
          });
        await download(from, digest, size, image.name);
      }
    }
  });
  return { images, blobs };
}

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
