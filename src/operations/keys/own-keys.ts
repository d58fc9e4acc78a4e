/** Recognizes the private keys of this project's clusters by their content. */
import { createHash } from 'node:crypto';
import { accessSync, constants, readdirSync, statSync } from 'node:fs';
import path from 'node:path';

import { readHead } from '../../files/user-text.ts';
import { kindOfName, type OwnKey, type OwnKeys } from '../../planning/images/key-files.ts';
import { isFolder } from '../../state/find-home.ts';
import type { Home } from '../../state/home.ts';

/** No key that {@link keyDigests} finds is longer. */
export const KEY_BYTES_MAX = 4200;
const KEY = /KEY-----([\w\s+/=:,\\]{40,4096})-----END|(AGE-SECRET-KEY-1[0-9A-Z]{58})/g;
const IN_USE = ['ca.key', 'ssh_key', 'operator.key', 'backup.key'];

/** The digests of the PEM and age keys in `content`, also of those that are indented or in a JSON string. */
export function keyDigests(content: Buffer): string[] {
  if (!content.includes('KEY-')) return [];
  return [...content.toString('latin1').matchAll(KEY)].map(([, pem, age = '']) =>
    createHash('sha256')
      .update(pem?.replace(/\\+[nr]|\s/g, '') ?? age)
      .digest('hex'),
  );
}

/** Another user's cluster must not block a deployment. Its files are still recognized by their paths. */
function isReadable(file: string): boolean {
  try {
    accessSync(file, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}

function foldersIn(parent: string): string[] {
  if (!isReadable(parent) || !isFolder(parent)) return [];
  return readdirSync(parent)
    .map((name) => path.join(parent, name))
    .filter((folder) => isReadable(folder) && isFolder(folder));
}

/** The keys of every cluster in the project, and those that removed clusters have left. */
export function readOwnKeys(home: Home): OwnKeys {
  const keys = new Map<string, OwnKey>();
  const clusters = [home.folder, home.clusters ?? []].flat().flatMap(foldersIn);

  for (const folder of [...clusters, ...foldersIn(path.join(home.folder, '_backups'))])
    for (const name of readdirSync(folder)) {
      const kind = kindOfName(name);
      if (kind === null || kind === 'settings' || name.endsWith('.tmp')) continue;
      const file = path.join(folder, name);
      if (!isReadable(file) || !statSync(file).isFile()) continue;

      const cluster = clusters.includes(folder) && IN_USE.includes(name) ? path.basename(folder) : null;
      for (const digest of keyDigests(readHead(file, 16 * KEY_BYTES_MAX)))
        if (cluster !== null || !keys.has(digest)) keys.set(digest, { kind, cluster });
    }
  return keys;
}

export const containsKey = (content: string | Uint8Array, own: OwnKeys): boolean =>
  keyDigests(Buffer.from(content)).some((digest) => own.has(digest));
