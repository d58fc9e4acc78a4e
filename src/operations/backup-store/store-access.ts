/** Opens the directories and buckets of every kind of backup, with the store's own endpoint and key. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';

import { claimHash, type FileClaim } from '../../config/consent.ts';
import { BeltError } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { bucketFiles, directoryFiles, type FileStore, readWhole } from '../../files/file-store.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import { ObjectStore, parseStoreUrl, type StoreKey } from '../../files/object-store.ts';
import { instanceKey } from '../../files/instance-key.ts';
import { cmd } from '../../hint.ts';
import { type BackupEntry, STORE_SETTINGS } from '../../planning/backups/specification.ts';
import { clusterFiles, type ClusterFiles } from '../../state/cluster.ts';
import type { BackupPlace } from '../../swarm-agent/protocol/backup-calls.ts';
import { requireApproval } from '../../workspace/consent.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { type AwsProfile, readAwsProfile } from './aws-profile.ts';
import { storeCa } from './store-ca.ts';

export interface StoreAccess {
  /** Null for Amazon S3. */
  readonly endpoint: string | null;
  readonly region: string;
  /** `role`: the EC2 instance role of this machine. */
  readonly key: StoreKey | 'role';
  /** PEM certificates of private CAs. */
  readonly ca?: string | undefined;
  /** The profile that supplied the key. */
  readonly profile?: AwsProfile | undefined;
}

/** What a command specifies. It overrides the environment. */
export type StoreChoice = { readonly [K in keyof StoreAccess]?: StoreAccess[K] | undefined } & {
  /** The settings in the cluster, which another operator may have chosen. */
  readonly shared?: Pick<BackupEntry, 'endpoint' | 'region'> | undefined;
  /** How long `filesAt` retries a failed request, ms. */
  readonly retryMs?: number;
};

export const isStoreUrl = (location: string): boolean => location.startsWith('s3://');

/** A pasted value often ends with a line break. */
const variable = (ws: WorkspaceView, name: string): string | undefined => ws.ports.env[name]?.trim() || undefined;

/** The store's own variables come first, because the `AWS_` ones also configure the ec2 driver. */
function environmentKey(ws: WorkspaceView): StoreAccess['key'] | undefined {
  if (variable(ws, 'BELT_BACKUP_INSTANCE_ROLE') === 'true') return 'role';

  const prefix = variable(ws, 'BELT_BACKUP_ACCESS_KEY_ID') ? 'BELT_BACKUP' : 'AWS';
  const headerValue = (name: string): string | undefined => {
    const value = variable(ws, name);
    if (value === undefined || /^[ -~]+$/.test(value)) return value;
    throw new BeltError('config', `${name} contains a line break or another invalid character`, {
      hint: 'Copy the value again.',
    });
  };
  const id = headerValue(`${prefix}_ACCESS_KEY_ID`);
  if (id === undefined) return undefined;

  const secret = variable(ws, `${prefix}_SECRET_ACCESS_KEY`);
  if (secret === undefined)
    throw new BeltError('config', `${prefix}_ACCESS_KEY_ID is set, but ${prefix}_SECRET_ACCESS_KEY is not`, {
      hint: 'Set both.',
    });
  return { id, secret, token: headerValue(`${prefix}_SESSION_TOKEN`) };
}

async function findPlace(
  ws: WorkspaceView,
  bucket: string,
  choice: StoreChoice,
): Promise<Pick<StoreAccess, 'endpoint' | 'region'>> {
  const known =
    choice.shared ?? knownPlaces(ws).find(({ to }) => isStoreUrl(to) && parseStoreUrl(to).bucket === bucket);
  const own =
    variable(ws, 'BELT_BACKUP_ENDPOINT') ?? variable(ws, 'AWS_ENDPOINT_URL_S3') ?? variable(ws, 'AWS_ENDPOINT_URL');
  const chosen = choice.endpoint === undefined ? own : choice.endpoint;
  if (chosen === undefined && known?.endpoint != null && known.endpoint !== choice.profile?.endpoint)
    await requireApproval(ws, [claimOf(clusterFiles(ws.home, ws.clusterName), known.endpoint)]);

  const endpoint = chosen === undefined ? ((known ?? choice.profile)?.endpoint ?? null) : chosen;
  const defaultRegion = variable(ws, 'AWS_REGION') ?? choice.profile?.region ?? 'us-east-1';
  const region = choice.region ?? variable(ws, 'BELT_BACKUP_REGION') ?? known?.region ?? defaultRegion;

  const [issue] = v.safeParse(v.object(STORE_SETTINGS), { endpoint: endpoint ?? undefined, region }).issues ?? [];
  if (issue !== undefined)
    throw new BeltError('config', `The ${v.getDotPath(issue)} of the backup store ${issue.message}`);
  return { endpoint, region };
}

/** Throws `config` without credentials, and `protected` for a remembered endpoint that this user has not approved. */
export async function storeAccess(ws: WorkspaceView, url: string, choice: StoreChoice = {}): Promise<StoreAccess> {
  const { bucket } = parseStoreUrl(url);
  const given = choice.key ?? environmentKey(ws);
  const profile = given === undefined ? await readAwsProfile(ws) : choice.profile;
  const place = await findPlace(ws, bucket, { ...choice, profile });

  const key = given ?? (await profile?.key());
  if (key === undefined)
    throw new BeltError(
      'config',
      `No credentials for ${url}: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are not set`,
      {
        hint: 'Set both, AWS_PROFILE, or BELT_BACKUP_ACCESS_KEY_ID and BELT_BACKUP_SECRET_ACCESS_KEY for a key of the store only.',
      },
    );

  const ca = place.endpoint?.startsWith('http:') ? undefined : (choice.ca ?? storeCa(ws, profile));
  return { ...place, key, ca, profile };
}

/** Throws `usage` for a missing directory, such as that of an unmounted disk, which would be listed as empty. */
export function requireDirectory(ws: WorkspaceView, location: string): void {
  const folder = path.resolve(ws.ports.cwd, location);
  if (isStoreUrl(location) || location.startsWith('node:') || existsSync(folder)) return;
  throw new BeltError('usage', `Directory ${folder} not found`, {
    hint: 'Check --from, and that the disk is mounted.',
  });
}

/** Opens an absolute path or an `s3://` URL. */
export async function filesAt(ws: WorkspaceView, location: string, choice?: StoreChoice): Promise<FileStore> {
  if (!isStoreUrl(location)) return directoryFiles(location, ws.signal);
  const { bucket, prefix } = parseStoreUrl(location);
  return bucketFiles(
    openBucket(ws, bucket, await storeAccess(ws, location, choice), choice?.retryMs),
    prefix,
    location.replace(/\/+$/, ''),
  );
}

/** How long a role's or profile's key is used, and the least time between two warnings about retries, ms. */
const MINUTE_MS = 60_000;

function openBucket(
  ws: WorkspaceView,
  bucket: string,
  { key, profile, ...place }: StoreAccess,
  retryMs?: number,
): ObjectStore {
  if (ws.ports.openBucket !== undefined) return ws.ports.openBucket(bucket, ws.signal);

  let cached: { readonly at: number; readonly key: StoreKey } | undefined;
  const renewKey = async (): Promise<StoreKey> => (key === 'role' ? instanceKey(ws.signal) : (profile?.key() ?? key));
  const currentKey = async (): Promise<StoreKey> => {
    if (cached === undefined || performance.now() - cached.at > MINUTE_MS)
      cached = { at: performance.now(), key: await renewKey() };
    return cached.key;
  };

  let warnedAt = Number.NEGATIVE_INFINITY;
  const onRetry = (why: string): void => {
    if (performance.now() - warnedAt < MINUTE_MS) return;
    warnedAt = performance.now();
    ws.tell('backup_note', `A request to s3://${bucket} failed (${why}). Retrying.`);
  };

  let hasWarnedOfVersions = false;
  const onVersionKept = (): void => {
    if (hasWarnedOfVersions) return;
    hasWarnedOfVersions = true;
    ws.tell(
      'backup_note',
      `Bucket ${bucket} keeps the versions of deleted files. Removing backups frees no space unless a lifecycle rule expires noncurrent versions.`,
    );
  };

  return new ObjectStore({ bucket, ...place }, currentKey, ws.signal, { onRetry, onVersionKept, retryMs });
}

/** Writes, lists, reads and deletes a small file. Throws as the store does. */
export async function testStore(store: FileStore): Promise<void> {
  const name = `test-${Math.random().toString(36).slice(2)}`;
  await store.put(name, Buffer.from(name));
  try {
    const isListed = (await store.list('')).some((one) => one.name === name);
    if (!isListed || String(await readWhole(store, name, 1024)) !== name)
      throw new BeltError('failed', `${store.location} did not return a file that was just written`);
  } finally {
    await store.remove(name);
  }
}

export type StoreLocation = Pick<BackupPlace, 'to' | 'nodes' | 'endpoint' | 'region'>;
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

function placesOf(files: ClusterFiles): readonly StoreLocation[] {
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

/** The fact with the destinations of the managers' schedule of belt 0.8 and earlier. */
const PLACES_FACT = 'backup-places';
const SHARED_PLACES_MAX = 20;

function sharedPlaces(ws: WorkspaceView): StoreLocation[] {
  const value = readFactsCache(ws).facts[PLACES_FACT]?.value;
  return v.is(Places, value) ? value.slice(0, SHARED_PLACES_MAX) : [];
}

const withOthers = (first: readonly StoreLocation[], others: readonly StoreLocation[]): StoreLocation[] =>
  [...first, ...others.filter(({ to }) => !first.some((place) => place.to === to))].map(
    ({ to, nodes, endpoint, region }) => ({ to, nodes, endpoint, region }),
  );

/** The destinations that this folder has used, and those that any operator has scheduled. */
export const knownPlaces = (ws: WorkspaceView): StoreLocation[] =>
  withOthers(placesOf(clusterFiles(ws.home, ws.clusterName)), sharedPlaces(ws));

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
export function rememberPlaces(
  { consents }: WorkspaceView,
  files: ClusterFiles,
  places: readonly StoreLocation[],
): void {
  const all = withOthers(places, placesOf(files));
  replaceFileSync(placesFile(files), `${JSON.stringify(all, null, 1)}\n`);
  consents.add(placeClaims(files, places));
}
