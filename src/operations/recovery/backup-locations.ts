/** Finds backups on this computer, on the managers and in object stores. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';

import { asBeltError, BeltError, isBeltError, cmd } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { BACKUP_BYTES_MAX, ObjectStore, parseStoreUrl } from '../../files/object-store.ts';
import { quoted } from '../../hint.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { claimHash, type FileClaim } from '../../config/consent.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { type BackupPlace, PART_BYTES } from '../../swarm-agent/protocol/backup-calls.ts';
import { needYes } from '../../workspace/consent.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { readBackupBytes } from './backup-input.ts';
import { refuseNewerJson } from '../../files/format-version.ts';

export interface FoundBackup {
  /** The display name. */
  readonly file: string;
  /** The managers wrote it on a schedule. */
  readonly scheduled: boolean;
  read(): Promise<Uint8Array>;
  /** For the newest of several backups: the others, newest first. */
  readonly older?: readonly FoundBackup[];
}

type Place = Pick<BackupPlace, 'to' | 'nodes' | 'endpoint' | 'region'>;
const Places = v.array(
  v.object({
    to: v.string(),
    nodes: v.array(v.string()),
    endpoint: v.nullable(v.string()),
    // The region becomes part of an AWS host name.
    region: v.pipe(v.string(), v.regex(/^[\w-]*$/)),
  }),
);
const placesFile = ({ folder }: ClusterFiles): string => path.join(folder, 'backups.json');

function placesOf(files: ClusterFiles): readonly Place[] {
  const file = placesFile(files);
  if (!existsSync(file)) return [];
  const text = readFileSync(file, 'utf8');
  refuseNewerJson(text, 1, file);
  try {
    return v.parse(Places, JSON.parse(text));
  } catch (error) {
    throw new BeltError('state_damaged', `${file} is corrupt`, { cause: error, hint: cmd`rm ${file}` });
  }
}

/** The custom endpoints that would receive the operator's credentials. The folder may come from someone else. */
export function placeClaims(files: ClusterFiles, places = placesOf(files)): FileClaim[] {
  return places.flatMap(({ endpoint }) => (endpoint === null ? [] : [claimOf(files, endpoint)]));
}

function claimOf(files: ClusterFiles, endpoint: string): FileClaim {
  const key = 'backups.endpoint';
  const hash = claimHash(files.folder, key, endpoint);
  return { key, place: placesFile(files), first: 'ask', does: `sends your credentials to ${endpoint}`, hash };
}

/** Records the destinations of scheduled backups. Former ones are kept, because they still hold backups. */
export function rememberPlaces({ consents }: WorkspaceView, files: ClusterFiles, places: readonly Place[]): void {
  const known = placesOf(files).filter(({ to }) => !places.some((place) => place.to === to));
  const all = [...places, ...known].map(({ to, nodes, endpoint, region }) => ({ to, nodes, endpoint, region }));
  replaceFileSync(placesFile(files), `${JSON.stringify(all, null, 1)}\n`);
  consents.add(placeClaims(files, places));
}

interface Candidate extends FoundBackup {
  /** A timestamp that sorts as text. */
  readonly name: string;
}

const NAME = /(\d{4}-\d\d-\d\dT[\d-]+Z)\.age$/;
const nameIn = (file: string): string => NAME.exec(file)?.[1] ?? '';

/** The newest backup in any location. Warns about locations that cannot be read. Throws `usage` if there is none. */
export async function latestBackup(ws: WorkspaceView): Promise<FoundBackup> {
  const { files } = ws.cluster();
  const found = inFolder(ws, path.join(files.folder, 'backups'));
  for (const place of placesOf(files)) {
    try {
      found.push(...(place.to.startsWith('s3://') ? await inStore(ws, place) : await onNodes(ws, place)));
    } catch (error) {
      if (isBeltError(error, 'interrupted')) throw error;
      ws.tell('old_backup', `Failed to list ${place.to}, which may have a newer backup: ${asBeltError(error).message}`);
    }
  }
  const newest = newestOf(found);
  if (newest === undefined) throw noBackup(path.join(files.folder, 'backups'));
  return newest;
}

function inFolder(ws: WorkspaceView, folder: string): Candidate[] {
  if (!existsSync(folder)) return [];
  // Volume backups are in a directory of their own.
  const entries = readdirSync(folder, { withFileTypes: true }).filter((entry) => !entry.isDirectory());
  return entries.map(({ name: entry }) => {
    const file = path.join(folder, entry);
    const shown = path.relative(ws.ports.cwd, file) || file;
    return { name: nameIn(entry), file: shown, scheduled: false, read: async () => readBackupBytes(file, shown) };
  });
}

/** The endpoint from the environment, which overrides any file. */
const ownEndpoint = ({ ports: { env } }: WorkspaceView): string | null =>
  env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL'] || null;

/** Opens a store with the operator's credentials from the environment. */
function openStore(ws: WorkspaceView, { to, endpoint, region }: Pick<Place, 'to' | 'endpoint' | 'region'>) {
  const { env, signal } = ws.ports;
  const { bucket, prefix } = parseStoreUrl(to);
  const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token } = env;
  if (!id || !secret)
    throw new BeltError('config', 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are not set', {
      hint: 'Set both to credentials that can read the bucket.',
    });
  const at = ownEndpoint(ws) ?? endpoint;
  const key = { id, secret, token: token || undefined };
  return { store: new ObjectStore({ bucket, endpoint: at, region }, key, signal), prefix };
}

/** Opens the store of an `s3://` URL, with the endpoint and region of the scheduled backups to the same bucket. */
export async function storeAt(ws: WorkspaceView, url: string): Promise<ReturnType<typeof openStore>> {
  const { files } = ws.cluster();
  const { bucket } = parseStoreUrl(url);
  const place = placesOf(files).find(({ to }) => to.startsWith('s3://') && parseStoreUrl(to).bucket === bucket);
  const { endpoint = null, region = ws.ports.env['AWS_REGION'] || 'us-east-1' } = place ?? {};
  if (endpoint !== null && ownEndpoint(ws) === null) await needYes(ws, [claimOf(files, endpoint)]);
  return openStore(ws, { to: url, endpoint, region });
}

async function inStore(ws: WorkspaceView, place: Place): Promise<Candidate[]> {
  if (place.endpoint !== null && ownEndpoint(ws) === null)
    await needYes(ws, [claimOf(ws.cluster().files, place.endpoint)]);
  const { store, prefix } = openStore(ws, place);
  const { bucket } = parseStoreUrl(place.to);
  const folder = [prefix, ws.cluster().tag.clusterId, ''].filter((part, at) => part !== '' || at === 2).join('/');
  return (await store.list(folder))
    .filter((key) => NAME.test(key))
    .map((key) => ({
      name: nameIn(key),
      file: `s3://${bucket}/${key}`,
      scheduled: true,
      read: () => store.get(key),
    }));
}

/**
 * The backup at an `s3://` URL, or the newest under that prefix. Throws `config` without credentials, and `usage` if
 * there is no backup or there are backups of several clusters.
 */
export async function storedBackup(ws: WorkspaceView, url: string): Promise<FoundBackup> {
  const { store, prefix } = openStore(ws, {
    to: url,
    endpoint: null,
    region: ws.ports.env['AWS_REGION'] || 'us-east-1',
  });
  if (url.endsWith('.age')) return { file: url, scheduled: true, read: () => store.get(prefix) };
  const keys = (await store.list(prefix === '' ? '' : `${prefix}/`)).filter((key) => NAME.test(key));
  const folders = [...new Set(keys.map((key) => path.posix.dirname(key)))];
  const { bucket } = parseStoreUrl(url);
  if (folders.length > 1)
    throw new BeltError('usage', `${url} contains backups of ${folders.length} clusters`, {
      hint: `Specify one of ${folders.map((folder) => quoted(`s3://${bucket}/${folder}`)).join(', ')}.`,
    });
  const key = keys.toSorted().at(-1);
  if (key === undefined) throw noBackup(url);
  return { file: `s3://${bucket}/${key}`, scheduled: true, read: () => store.get(key) };
}

/** The newest backup in a local directory. Throws `usage` if there is none. */
export function newestIn(ws: WorkspaceView, folder: string): FoundBackup {
  const newest = newestOf(inFolder(ws, folder).filter(({ name }) => name !== ''));
  if (newest === undefined) throw noBackup(folder);
  return newest;
}

function newestOf(found: readonly Candidate[]): FoundBackup | undefined {
  const [newest, ...older] = found.toSorted((a, b) => (a.name < b.name ? 1 : -1));
  return newest && { ...newest, older: older.filter(({ name }) => name !== '') };
}

const noBackup = (place: string): BeltError =>
  new BeltError('usage', `No backup found in ${place}`, { hint: 'Specify a backup file.' });

/** How long a manager may take to answer, ms. */
const ANSWER_MS = 20_000;

async function onNodes(ws: WorkspaceView, { nodes }: Place): Promise<Candidate[]> {
  const cluster = ws.cluster();
  const there = nodes.filter((name) => cluster.state.machines[name] !== undefined);
  const lists: Candidate[] = [];
  let silent: unknown = there.length === 0 ? new BeltError('unreachable', 'its machines no longer exist') : null;
  await withSwarm(ws, cluster, async (swarm) => {
    for (const machine of there) {
      const options = { timeoutMs: ANSWER_MS };
      const answer = await swarm.node(machine, 'node.backups', {}, options).catch((error: unknown) => {
        silent = error;
        return { backups: [] };
      });
      for (const { name, bytes } of answer.backups)
        lists.push({
          name,
          file: `${machine}:${name}.age`,
          scheduled: true,
          read: () => withSwarm(ws, ws.cluster(), (later) => readParts(later, machine, { name, bytes })),
        });
    }
  });
  // Use the backups that were found, even if other managers failed.
  if (silent !== null && lists.length === 0) throw silent;
  if (silent !== null)
    ws.tell('old_backup', `Failed to list the backups on some managers: ${asBeltError(silent).message}`);
  return lists;
}

/** Downloads a backup from a manager. Throws `failed` for a short part, which bounds the number of calls. */
export async function readParts(
  swarm: Pick<Swarm, 'node'>,
  machine: string,
  { name, bytes }: { readonly name: string; readonly bytes: number },
): Promise<Uint8Array> {
  if (bytes > BACKUP_BYTES_MAX)
    throw new BeltError('failed', `${name}.age on ${machine} is too large (${bytes} bytes)`);
  const parts: Buffer[] = [];
  for (let offset = 0; offset < bytes; offset += PART_BYTES) {
    const { part } = await swarm.node(machine, 'node.backups', { name, offset }, { timeoutMs: ANSWER_MS });
    const read = Buffer.from(part, 'base64');
    const wanted = Math.min(PART_BYTES, bytes - offset);
    if (read.length !== wanted)
      throw new BeltError('failed', `${machine} sent ${read.length} bytes of ${name}.age instead of ${wanted}`, {
        machine,
        hint: 'Specify another backup file.',
      });
    parts.push(read);
  }
  return Buffer.concat(parts);
}
