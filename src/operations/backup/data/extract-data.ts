/** `belt backup extract`: copies files from a backup to this computer. It requires no cluster, and only reads the store. */
import { existsSync, lstatSync, mkdirSync, readdirSync, renameSync, statSync } from 'node:fs';
import path from 'node:path';
import { BeltError } from '../../../errors.ts';
import { ignoreSecrets } from '../../keys/secret-files.ts';
import { type DataChoice, findData, noVersion } from './find-data.ts';
import { hasLocalRestic, type LocalSource, localSource, removeUnpacked, unpackLocally } from './local-data.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { cleanPath } from '../../../planning/volumes/storage-kinds.ts';
import { confineTree } from '../../../files/confine-tree.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import { archiveSource } from './restore-copy.ts';

export interface ExtractRequest extends DataChoice {
  /** A file or directory inside the data. Default: everything. */
  readonly path?: string | undefined;
  /** A new or empty directory. */
  readonly to: string;
}

export interface ExtractedData {
  readonly volume: string;
  readonly node: string;
  readonly savedAt: string;
  readonly to: string;
  /** Links that lead out of the directory, and special files. */
  readonly skipped: readonly string[];
}

/** The files arrive here, so that a failed extraction leaves none. */
const STAGING = '.belt-extract';

function innerPath(typed = ''): string {
  const parts = typed.split('/').filter((part) => part !== '' && part !== '.');
  if (parts.includes('..')) throw new BeltError('usage', `Invalid path '${typed}': it must be inside the volume`);
  return parts.join('/');
}

function requireEmpty(folder: string): void {
  if (!existsSync(folder)) return;
  if (!statSync(folder).isDirectory() || readdirSync(folder).some((name) => name !== STAGING))
    throw new BeltError('usage', `${folder} is not an empty directory`, { hint: 'Specify a new directory with --to.' });
}

/** The directory whose entries the user gets. */
function dataRoot(source: LocalSource, staging: string): string {
  const [entry] = readdirSync(staging, { withFileTypes: true });
  if ('snapshot' in source && entry?.isDirectory()) return path.join(staging, entry.name);
  if (source.isFile && entry?.isFile())
    renameSync(path.join(staging, entry.name), path.join(staging, path.basename(source.name)));
  return staging;
}

/** Throws `usage` if the directory has files, and `failed` if the backup lacks the data or the path. */
export async function extractData(ws: Workspace, request: ExtractRequest): Promise<ExtractedData> {
  const volume = cleanPath(request.volume);
  const only = innerPath(request.path);
  const to = path.resolve(ws.ports.cwd, request.to);
  requireEmpty(to);

  const found = await findData(ws, { ...request, volume }, null);
  if (found === undefined) throw noVersion(request);

  const source: LocalSource =
    'archive' in found
      ? { ...(await archiveSource(ws, found.archive, request)), name: volume }
      : localSource(found.destination, found.version);
  if ('snapshot' in source && !hasLocalRestic(ws))
    throw new BeltError('failed', 'Extracting this backup requires restic 0.14 or later on this computer', {
      hint: 'Install restic, or restore the data on a node with belt backup restore --as.',
    });

  // The files keep their own modes, so the directory protects them.
  ignoreSecrets(ws, [to]);
  mkdirSync(to, { recursive: true, mode: 0o700 });

  const staging = path.join(to, STAGING);
  removeUnpacked(staging);
  try {
    await ws.during('restore', `Extracting ${volume}`, null, (progress) =>
      unpackLocally(ws, source, staging, { only, report: (note) => progress({ note }) }),
    );
    const root = dataRoot(source, staging);
    if (lstatSync(path.join(root, only), { throwIfNoEntry: false }) === undefined)
      throw new BeltError('failed', `${only} not found in the backup of ${describeData(volume)}`, {
        hint: 'Specify a path relative to the volume, or none to extract everything.',
      });

    const skipped = confineTree(root);
    const within = (folder: string, name: Buffer): Buffer => Buffer.concat([Buffer.from(`${folder}/`), name]);
    for (const name of readdirSync(root, 'buffer')) renameSync(within(root, name), within(to, name));
    return { volume, node: source.node, savedAt: new Date(source.savedAt).toISOString(), to, skipped };
  } finally {
    removeUnpacked(staging);
  }
}
