/** Recognizes the private keys of this project's clusters by their content. */
import { accessSync, constants, readdirSync, statSync } from 'node:fs';
import path from 'node:path';

import { readHead } from '../../files/user-text.ts';
import { kindOfName, type OwnKey, type OwnKeys } from '../../planning/images/key-files.ts';
import { isFolder } from '../../state/find-home.ts';
import type { Home } from '../../state/home.ts';
import { isPortable } from '../../input/secret-kinds.ts';
import { KEY_BYTES_MAX, keyDigests } from './key-digests.ts';
import { rememberedIn, type SecretFile, secretFiles } from './portable-secrets.ts';

const IN_USE = ['ca.key', 'ssh_key', 'operator.key', 'backup.key'];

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

const clusterFolders = (home: Home): string[] => [home.folder, home.clusters ?? []].flat().flatMap(foldersIn);

/** The readable files outside `.belt` that hold secrets of the project's clusters. */
export const ownSecretFiles = (home: Home): SecretFile[] =>
  secretFiles(home, clusterFolders(home)).filter(({ file }) => isReadable(file) && statSync(file).isFile());

/** The secrets that are stored outside `.belt`. */
function readPortableKeys(home: Home): Map<string, OwnKey> {
  const keys = new Map<string, OwnKey>();
  for (const { kind, file } of ownSecretFiles(home))
    for (const digest of keyDigests(readHead(file, 16 * KEY_BYTES_MAX))) keys.set(digest, { kind, cluster: null });

  for (const folder of clusterFolders(home))
    for (const [kind, own] of Map.groupBy(rememberedIn(folder), (one) => one.kind))
      for (const [at, { digest }] of own.entries()) {
        // A new token or invitation does not end the earlier ones.
        const mayWork = at === own.length - 1 || kind === 'token' || kind === 'invitation';
        keys.set(digest, { kind, cluster: mayWork ? path.basename(folder) : null });
      }
  return keys;
}

/** The keys of every cluster in the project, and those that removed clusters have left. */
export function readOwnKeys(home: Home): OwnKeys {
  const keys = readPortableKeys(home);
  const clusters = clusterFolders(home);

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

/** Whether `content` has a key that no service or machine may get. */
export const containsKey = (content: string | Uint8Array, own: OwnKeys): boolean =>
  keyDigests(Buffer.from(content))
    .flatMap((digest) => own.get(digest) ?? [])
    .some(({ kind }) => !isPortable(kind));
