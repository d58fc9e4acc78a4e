/** Verifies images with cosign, by the configuration's `trust` rules. */
import { hash } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { digestOf, matchesImage, repositoryOf, storedDigest } from '../../planning/images/reference.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { messagesIn } from './run-compose.ts';
import { tryProgram } from '../../concurrency/subprocess.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { KEY_FILE } from '../../planning/facts/fact.ts';
import { type TrustRules, trustRulesIn } from '../../planning/facts/stricter.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { confirmGuard } from '../../workspace/facts/confirm.ts';
import { requireUsablePatterns } from '../../config/trust-patterns.ts';

const VERIFY_MS = 120_000;

/**
 * Returns a function that lists the keys of which one must have signed an image. Empty if no rule covers the image. It
 * throws `config` if a rule nearly does, except in a rollback, whose images have been deployed before.
 */
export async function trustedKeys(
  ws: WorkspaceView,
  { isRollback = false }: { readonly isRollback?: boolean } = {},
): Promise<(image: string) => string[]> {
  await confirmGuard(ws, 'trust');
  const { top, facts: layer } = await ws.settings();
  const { facts } = readFactsCache(ws);
  const rules = trustRulesIn(top.trust?.value);
  // A token's checkout and variables can cover more images, but cannot change the keys of the cluster's rules.
  const binding = ws.choice.grant === undefined ? [] : trustRulesIn(facts['trust']?.value);
  const shared = top.trust?.fromFile ? layer?.overrides : undefined;
  const warned = new Set<string>();
  requireUsablePatterns(rules, top.trust?.source ?? '');
  requireUsablePatterns(binding, 'The cluster');

  return (image) => {
    if (storedDigest(image) !== null) return [];
    const covering = (all: TrustRules): TrustRules => all.filter(({ images }) => matchesImage(images, image));
    if (covering(binding).length > 0)
      return covering(binding).map(({ key }) => keyFile(ws, key, facts[KEY_FILE + key]?.value));

    const keys = covering(rules).map(({ key }) => keyFile(ws, key, shared?.[KEY_FILE + key]?.value));
    if (keys.length === 0 && !warned.has(image)) checkNearRule(ws, [...binding, ...rules], image, { isRollback });
    warned.add(image);
    return keys;
  };
}

/** The project's file, or a file with the cluster's copy of the key if that is in force. */
function keyFile(ws: WorkspaceView, name: string, shared: unknown): string {
  if (typeof shared !== 'string') return path.resolve(path.dirname(ws.home.folder), name);
  const folder = path.join(ws.cluster().files.folder, 'trust-keys');
  const file = path.join(folder, `${hash('sha256', shared).slice(0, 32)}.pub`);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  if (!existsSync(file)) replaceFileSync(file, `${shared}\n`);
  return file;
}

function checkNearRule(
  ws: WorkspaceView,
  rules: TrustRules,
  image: string,
  { isRollback }: { readonly isRollback: boolean },
): void {
  const near = rules.find(({ images }) => matchesImage(`${images}/*`, image));
  if (near === undefined) return;

  const message = `Cannot verify image ${image}, because the trust rule for ${near.images} does not cover the repositories below it`;
  const hint = `Change the pattern to ${near.images}/*, or add a rule for ${repositoryOf(image)}.`;
  if (!isRollback) throw new BeltError('config', `${message}. Nothing was changed.`, { hint });
  ws.tell('stack_warning', `${message}. ${hint}`);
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
        hint: 'Install cosign 3.0.4 or newer, or cosign 2 from 2.6.3 on.',
      });
    cause = isTimedOut ? 'cosign timed out' : `cosign reported: "${messagesIn(stderr).at(-1)?.slice(0, 300) ?? code}"`;
  }
  throw new BeltError('refused', `Failed to verify the signature of ${reference}: ${cause}. Nothing was changed.`, {
    hint: {
      commands: [cmd`cosign ${argsFor(keys[0] ?? '')}`],
      text: cause.includes('no signatures found')
        ? 'cosign before 2.6.3 does not find the signatures of cosign 3.'
        : undefined,
    },
  });
}
