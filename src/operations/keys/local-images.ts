/** Checks this computer's images for cluster keys before an upload. */
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { type FileFacts, findKeyFiles, listPaths } from '../../planning/images/key-files.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { Blob, LocalImage } from '../engines/local-image.ts';
import { copiedEnvFiles } from './env-files.ts';
import { readOwnKeys } from './own-keys.ts';
import { scanBlob } from './scan-blob.ts';
import { scanOnce } from './scan-cache.ts';
import { warnOfKeys } from './stored-images.ts';
import { saveLocalImage } from '../engines/save-image.ts';

/** Every layer counts, because a file that a later layer deletes is still in the image. */
async function scanBlobs(blobs: readonly Blob[], signal: AbortSignal): Promise<FileFacts[]> {
  const facts: FileFacts[][] = [];
  for (const { digest, load, open } of blobs) {
    const scan = async (): Promise<FileFacts[]> => {
      await load?.();
      return scanBlob(open(), signal);
    };
    facts.push(await scanOnce('blob', digest, scan));
  }
  return facts.flat();
}

/**
 * Throws `refused` if the image contains cluster keys or the env files of the project or of `folders`, or cannot be
 * checked. The manifest is the last blob.
 */
export async function refuseImageWithKeys(
  ws: WorkspaceView,
  name: string,
  blobs: readonly Blob[],
  folders: readonly string[] = [],
): Promise<void> {
  const digest = blobs.at(-1)?.digest ?? '';
  const facts = await scanOnce('image', digest, () => scanBlobs(blobs, ws.signal)).catch((cause: Error) => {
    ws.signal.throwIfAborted();
    throw new BeltError('refused', `Failed to check image ${name} for cluster keys: ${cause.message}`, {
      cause,
      hint: cmd`docker history ${name}`,
    });
  });

  const found = findKeyFiles(facts, readOwnKeys(ws.home));
  if (found.length > 0)
    throw new BeltError('refused', `Image ${name} contains cluster keys, so it was not uploaded: ${listPaths(found)}`, {
      hint: {
        commands: [cmd`docker history ${name}`, cmd`belt doctor`],
        text: 'Exclude the files in .dockerignore, and rebuild the image. Deleting them in a later step is not enough. Rotate the keys if the image has left this computer.',
      },
    });

  const encrypted = facts.filter(({ isEncrypted }) => isEncrypted);
  if (encrypted.length > 0)
    ws.tell(
      'keys_at_risk',
      `Image ${name} contains age-encrypted files: ${listPaths(encrypted)}. Add any cluster export or backup to .dockerignore.`,
    );

  const root = path.dirname(ws.home.folder);
  const envFiles = copiedEnvFiles(facts, [root, ...folders]).map((file) => ({ path: path.relative(root, file) }));
  if (envFiles.length > 0)
    throw new BeltError(
      'refused',
      `Image ${name} contains this computer's env files, so it was not uploaded: ${listPaths(envFiles)}`,
      {
        hint: 'Add each file to the .dockerignore of its build context, and rebuild the image. To keep a file that has no secrets, add it as an exception instead, such as !.env.',
      },
    );
}

/** Warns if an image that the cluster already stores contains keys. Reading the local copy saves a download. */
export async function warnOfUploadedKeys(
  ws: WorkspaceView,
  { name, digest }: { readonly name: string; readonly digest: string },
  variants: readonly LocalImage[],
): Promise<void> {
  const scan = async (): Promise<FileFacts[]> => {
    using saved = await saveLocalImage(ws.ports, name, variants);
    return await scanBlobs(saved.blobs, ws.signal);
  };

  try {
    warnOfKeys(ws, name, findKeyFiles(await scanOnce('image', digest, scan), readOwnKeys(ws.home)));
  } catch (error) {
    ws.signal.throwIfAborted();
    ws.tell('keys_at_risk', `Failed to check image ${name} for cluster keys: ${(error as Error).message}`);
  }
}
