/** The user data of new machines, checked in the same way for `plan`, `--dry-run` and the real run. */
import { existsSync, statSync } from 'node:fs';
import path from 'node:path';

import { DRIVERS } from '../../../drivers/registry.ts';
import { BeltError, cmd } from '../../errors.ts';
import { readUserText } from '../../files/user-text.ts';
import { clusterFiles, clusterPublicKey } from '../../state/cluster.ts';
import type { CreateDeps } from '../../provision/create.ts';
import { createInjectedKey } from '../../provision/injected-key.ts';
import { generateSshKeyPair } from '../../ssh/key-pair.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { ResolvedRequest } from './create-request.ts';

type Request = Pick<ResolvedRequest, 'driver' | 'settings'>;

/** The path that `cloud_init` names, or null. */
export function cloudInitFile(ws: WorkspaceView, { settings }: Request): string | null {
  const named = settings.top.cloud_init?.value;
  return named === undefined ? null : path.resolve(path.dirname(ws.home.folder), String(named));
}

async function mergerFor(file: string): Promise<(userData: string) => string> {
  if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true)
    throw new BeltError('config', `cloud_init: file ${file} not found`, { hint: cmd`belt cluster update cloud_init=` });
  const text = readUserText(file);
  const { mergeCloudInit } = await import('../../provision/cloud-init.ts');
  return (userData) => mergeCloudInit(userData, text, file);
}

/** Returns a function that merges any `cloud_init` file into the user data. Throws `config` if invalid or too large. */
export async function checkUserData(ws: WorkspaceView, request: Request): Promise<CreateDeps['withOwn']> {
  const { driver, settings } = request;
  const file = cloudInitFile(ws, request);
  const keys = (settings.top.ssh_keys?.value as string[] | undefined) ?? [];
  if (!driver.abilities.userData || (file === null && keys.length === 0)) return undefined;
  const merge = file === null ? undefined : await mergerFor(file);
  const files = clusterFiles(ws.home, ws.clusterName);
  // A new cluster has no key yet. This one has the same length.
  const own = existsSync(files.sshPublicKey)
    ? clusterPublicKey(files)
    : generateSshKeyPair(`belt-${ws.clusterName}`).publicKey;
  const { userData } = createInjectedKey([own, ...keys]);
  const bytes = Buffer.byteLength(merge?.(userData) ?? userData);
  const max = DRIVERS[driver.name]?.userDataMax ?? Number.POSITIVE_INFINITY;
  if (bytes <= max) return merge;
  const limit = `the limit of ${max.toLocaleString('en')} bytes on ${driver.name}`;
  throw new BeltError('config', `The user data (${bytes} bytes) exceeds ${limit}. Shorten ${file ?? 'ssh_keys'}.`, {
    hint: cmd`belt cluster config`,
  });
}
