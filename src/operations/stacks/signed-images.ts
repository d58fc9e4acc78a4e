/** Verifies images with cosign, by the configuration's `trust` rules. */
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { digestOf, matchesImage, repositoryOf, storedDigest } from '../../planning/images/reference.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { messagesIn } from './read-compose.ts';
import { tryProgram } from '../../concurrency/subprocess.ts';

const VERIFY_MS = 120_000;

/** Returns a function that lists the keys of which one must have signed an image. Empty if no rule covers the image. */
export async function trustedKeys(ws: WorkspaceView): Promise<(image: string) => string[]> {
  const rules = ((await ws.settings()).top.trust?.value ?? []) as readonly { images: string; key: string }[];
  const project = path.dirname(ws.home.folder);
  return (image) =>
    rules
      .filter(({ images }) => storedDigest(image) === null && matchesImage(images, image))
      .map(({ key }) => path.resolve(project, key));
}

/** Throws `refused` unless one of the keys has signed the reference's digest, and `config` without cosign. */
export async function verifySignature(ws: WorkspaceView, reference: string, keys: readonly string[]): Promise<void> {
  const image = `${repositoryOf(reference)}@${digestOf(reference)}`;
  // The key is what is trusted, so a signature need not be in the public transparency log.
  const argsFor = (key: string): string[] => ['verify', '--key', key, '--insecure-ignore-tlog', '--', image];
  let cause = 'it is not pinned to a digest';
  for (const key of digestOf(reference) === '' ? [] : keys) {
    const { cwd, env, signal } = ws.ports;
    const { code, stderr, isMissing, isTimedOut } = await tryProgram('cosign', argsFor(key), {
      cwd,
      env,
      signal,
      timeoutMs: VERIFY_MS,
    });
    ws.signal.throwIfAborted();
    if (code === 0) return ws.tell('stack_note', `Verified the signature of ${image}`);
    if (isMissing)
      throw new BeltError('config', `Verifying ${reference} requires cosign, which is not installed on this computer`, {
        hint: 'Install cosign 2, or 3.0.4 or newer.',
      });
    cause = isTimedOut ? 'cosign timed out' : `cosign reported: "${messagesIn(stderr).at(-1)?.slice(0, 300) ?? code}"`;
  }
  throw new BeltError('refused', `Failed to verify the signature of ${reference}: ${cause}. Nothing was changed.`, {
    hint: cmd`cosign ${argsFor(keys[0] ?? '')}`,
  });
}
