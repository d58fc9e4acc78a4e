/** Where the volume archives of belt 0.8 and earlier are stored. A location is an absolute path or an `s3://` URL. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import { parseStoreUrl } from '../../files/object-store.ts';
import {
  ARCHIVE_SUFFIX,
  type BackupName,
  baseName,
  MANIFEST_SUFFIX,
  parseName,
} from '../../planning/volumes/backups.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import type { FileStore } from '../../files/file-store.ts';
import { isVolumeName } from '../../planning/volumes/locate.ts';
import { filesAt, isStoreUrl, type StoreChoice } from './store-access.ts';
import type { DataHistory, RestoreMark } from '../../planning/backups/history.ts';
import { deleteBackup, type IrreversibleAct } from '../../planning/steps/grants.ts';

export interface StoredBackup extends BackupName {
  /** The location of the archive. */
  readonly file: string;
}

export const manifestOf = (archive: string): string => archive.slice(0, -ARCHIVE_SUFFIX.length) + MANIFEST_SUFFIX;

/** Resolves a destination as the operator typed it. Throws `usage`. */
export function resolveLocation(ws: WorkspaceView, typed: string): string {
  if (typed.startsWith('node:'))
    throw new BeltError('usage', 'Volume backups cannot be stored on managers', {
      hint: 'Use a directory or s3://BUCKET/PREFIX.',
    });
  if (!isStoreUrl(typed)) return path.resolve(ws.ports.cwd, typed);
  const { bucket, prefix } = parseStoreUrl(typed);
  return `s3://${bucket}${prefix === '' ? '' : `/${prefix}`}`;
}

/** Where the backups of a volume are. `to` is null for the cluster's own `backups` directory. */
export function folderOf(ws: WorkspaceView, to: string | null, volume: string): string {
  const { files, tag } = ws.cluster();
  return `${to ?? path.join(files.folder, 'backups')}/${tag.clusterId}/volumes/${volume}`;
}

/** The folder and the name of a file. */
export async function fileAt(
  ws: WorkspaceView,
  location: string,
  choice?: StoreChoice,
): Promise<readonly [FileStore, string]> {
  return [await filesAt(ws, path.posix.dirname(location), choice), path.posix.basename(location)];
}

export const deleteFileAct = (store: FileStore, name: string): IrreversibleAct =>
  deleteBackup(`${store.location}/${name}`);

/** Throws `protected` without the grant {@link deleteFileAct}. */
export function deleteBackupFile(ws: WorkspaceView, store: FileStore, name: string): Promise<void> {
  ws.grants.require([deleteFileAct(store, name)]);
  return store.remove(name);
}

/** The volumes that have a folder in a destination. */
export async function storedVolumes(ws: WorkspaceView, to: string | null): Promise<string[]> {
  const store = await filesAt(ws, folderOf(ws, to, '').slice(0, -1));
  return (await store.list('')).map(({ name }) => name.slice(0, -1)).filter(isVolumeName);
}

/** The name of a restore's file says it all. Like deleting an archive, forging one only selects another backup. */
export const markFile = ({ at, from, node }: RestoreMark): string => `${at}_${from}_${node ?? ''}.restored`;

function parseMark(name: string, file: string): RestoreMark[] {
  const [, at, from, node] = /^(\d{1,15})_(\d{1,15})_([\w.-]*)\.restored$/.exec(file) ?? [];
  return at === undefined ? [] : [{ name, node: node || null, at: Number(at), from: Number(from) }];
}

/** The complete backups of a volume in one destination, and its restores. Throws `failed` if that cannot be read. */
export async function listBackups(
  ws: WorkspaceView,
  to: string | null,
  volume: string,
): Promise<{ readonly backups: (StoredBackup & { readonly bytes: number })[]; readonly history: DataHistory }> {
  if (to !== null && !isStoreUrl(to) && !existsSync(to)) throw new BeltError('failed', `Directory ${to} not found`);
  const folder = folderOf(ws, to, volume);
  const files = await (await filesAt(ws, folder)).list('');
  const sizes = new Map(files.map(({ name, bytes }) => [name, bytes]));

  const backups = files.flatMap(({ name: file }) => {
    const name = parseName(file);
    if (name?.suffix !== MANIFEST_SUFFIX) return [];
    const archive = `${baseName(name)}${ARCHIVE_SUFFIX}`;
    return { ...name, file: `${folder}/${archive}`, bytes: sizes.get(archive) ?? 0 };
  });
  return { backups, history: files.flatMap(({ name }) => parseMark(volume, name)) };
}

const Destinations = v.object({ version: v.literal(1), destinations: v.array(v.string()) });
const destinationsFile = (ws: WorkspaceView): string => path.join(ws.cluster().files.folder, 'volume-backups.json');

/** The destinations that this folder has used. They are kept here because a lost cluster cannot name them. */
export function knownDestinations(ws: WorkspaceView): string[] {
  const file = destinationsFile(ws);
  const text = existsSync(file) ? readFileSync(file, 'utf8') : null;
  refuseNewerJson(text, 1, file);
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), Destinations), text);
  return parsed.success ? parsed.output.destinations : [];
}
