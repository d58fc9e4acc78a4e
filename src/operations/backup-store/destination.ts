/** Finds a cluster's folder in a destination, and the key that belongs to it. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';
import { hash as computeHash } from 'node:crypto';
import { decrypt, encrypt, type Identities, readIdentities } from '../../swarm/recovery/backup-keys.ts';
import { failureIn, BeltError } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { type FileStore, readWhole } from '../../files/file-store.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import { noBackups } from '../../planning/backups/choose.ts';
import { clusterExists, clusterFiles, LOST_FOLDER } from '../../state/cluster.ts';
import type { Destination } from '../../swarm/backups/catalog.ts';
import { keyIdOf, type WriterKeys, writerKeysOf } from '../../swarm/backups/keys.ts';
import { clusterFolderName, type DestinationOwner, readOwner } from '../../swarm/backups/ownership.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { identitiesFor } from './backup-files.ts';
import { resolveLocation } from './volume-storage.ts';
import {
  filesAt,
  isStoreUrl,
  rememberPlaces,
  type StoreAccess,
  storeAccess,
  type StoreChoice,
  placeClaims,
} from './store-access.ts';
import { ignoreSecrets } from '../keys/secret-files.ts';
import { claimHash, type FileClaim } from '../../config/consent.ts';
import { requireApproval } from '../../workspace/consent.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { retiredIds } from '../../workspace/withdrawals.ts';
import {
  BACKUP_KEY,
  DESTINATION_FACT,
  learnBackupState,
  type SharedDestination,
  sharedDestination,
  sharedKey,
} from './backup-facts.ts';
import { clusterFolders, describeClusters } from '../../swarm/backups/clusters.ts';
import { operatorKeys } from '../../planning/members/members.ts';
import { readStoreFile } from '../../state/store-file.ts';

export interface DestinationChoice extends StoreChoice {
  /** A directory or `s3://` URL. Default: that of the schedule, or else the last one used, or else the store's. */
  readonly location?: string | undefined;
  /** The key file. Default: the cluster's own. */
  readonly identity?: string | undefined;
  /** Accept the backups of another cluster in `location`. Only for callers that write nothing there. */
  readonly anyCluster?: boolean;
}

export interface OpenDestination extends Destination {
  readonly identities: Identities;
  /** Null for a directory. */
  readonly access: StoreAccess | null;
  /** Whether the backups are those of another cluster than this folder's. */
  readonly isForeign: boolean;
}

/** What the controller gets in place of the backup key. */
export type WriterTarget = Pick<OpenDestination, 'to' | 'keys' | 'access'>;

export async function openWriter(ws: WorkspaceView, target: WriterTarget): Promise<Destination> {
  const root = await filesAt(ws, target.to, target.access ?? {});
  return { ...target, store: root.within(clusterFolderName(ws.cluster().tag.clusterId)) };
}

const Remembered = v.object({ version: v.literal(1), to: v.string(), earlier: v.optional(v.array(v.string()), []) });
const rememberedFile = (ws: WorkspaceView): string => path.join(ws.cluster().files.folder, 'backup-destination.json');
export const ownDirectory = (ws: WorkspaceView): string => path.join(ws.cluster().files.folder, 'backups');
const WRAPPED_KEYS_MAX = 64;

/** Whether a directory is inside this or a colleague's `.belt/`. */
export const isInBeltFolder = (ws: WorkspaceView, to: string): boolean =>
  !isStoreUrl(to) && (to.startsWith(ws.home.folder + path.sep) || to.split(/[/\\]/).includes('.belt'));

/** The location of the cluster's store, or undefined. With a store, `.belt/` is only a cache. */
const storeLocation = (ws: WorkspaceView): string | undefined =>
  readStoreFile(clusterFiles(ws.home, ws.clusterName))?.to;

function readRemembered(ws: WorkspaceView): v.InferOutput<typeof Remembered> | null {
  const file = rememberedFile(ws);
  const text = existsSync(file) ? readFileSync(file, 'utf8') : null;
  refuseNewerJson(text, 1, file);
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), Remembered), text);
  return parsed.success ? parsed.output : null;
}

const rememberedLocation = (ws: WorkspaceView): string | null => readRemembered(ws)?.to ?? null;

/** Every destination that this folder has used, the default one first. */
export function usedLocations(ws: WorkspaceView): string[] {
  const remembered = readRemembered(ws);
  return remembered === null ? [] : [remembered.to, ...remembered.earlier];
}

/** Throws `state_newer` if a newer belt wrote the file. */
const refuseNewerDestination = (ws: WorkspaceView): void => void rememberedLocation(ws);

/** Records that this folder has chosen the destination, which counts as consent. Earlier releases also read it. */
export function rememberLocation(ws: WorkspaceView, { to, access, store }: OpenDestination, isDefault = true): void {
  refuseNewerDestination(ws);
  ignoreSecrets(ws, [store.location]);
  if (access !== null) rememberPlaces(ws, ws.cluster().files, [{ to, nodes: [], ...access }]);

  const used = usedLocations(ws);
  if (!isDefault && used.length === 0) return;
  const [first, ...earlier] = new Set(isDefault ? [to, ...used] : [...used, to]);
  const remembered = { version: 1, to: first, ...(earlier.length > 0 && { earlier }) };
  replaceFileSync(rememberedFile(ws), `${JSON.stringify(remembered)}\n`);
}

/** The consents that the cluster's destination requires: for its endpoint, or for a directory that a colleague chose. */
export function destinationClaims(ws: WorkspaceView): FileClaim[] {
  const shared = sharedDestination(ws);
  if (shared === undefined) return [];
  const { to, endpoint = null, region = '' } = shared;
  const { files } = ws.cluster();
  if (isStoreUrl(to)) return placeClaims(files, [{ to, endpoint, region, nodes: [] }]);
  if (to === rememberedLocation(ws) || to === storeLocation(ws)) return [];

  // Stored approvals were hashed with this name.
  const hash = claimHash(files.folder, 'backups.to', to);
  const does = `reads and writes backups on this computer in ${to}`;
  return [{ key: DESTINATION_FACT, place: 'Shared setting', first: 'ask', does, hash }];
}

/**
 * The named destination, or else the schedule's, the last one that any operator used, or the cluster's own. With a
 * store, no new backup goes into a cache, but the backups that are there already can be read.
 */
async function chooseDestination(
  ws: WorkspaceView,
  { location }: DestinationChoice,
  { isWriting }: { readonly isWriting: boolean },
): Promise<{ readonly to: string; readonly shared?: SharedDestination }> {
  const store = storeLocation(ws);
  const isUsable = (to: string): boolean =>
    !isWriting || store === undefined || to.startsWith(store) || !isInBeltFolder(ws, to);

  if (location !== undefined) {
    const to = resolveLocation(ws, location);
    if (isUsable(to)) return { to };
    throw new BeltError('usage', `Cannot back up to ${to}: with a store, that folder is only a cache`, {
      hint: 'Specify another destination, or omit --to to back up beside the store.',
    });
  }

  const shared = (await learnBackupState(ws))?.schedule?.entry ?? sharedDestination(ws);
  if (shared !== undefined && isUsable(shared.to)) {
    if (!isStoreUrl(shared.to)) await requireApproval(ws, destinationClaims(ws));
    return { to: resolveLocation(ws, shared.to), shared };
  }

  const own = ownDirectory(ws);
  const last = rememberedLocation(ws) ?? (existsSync(own) ? own : null);
  return { to: resolveLocation(ws, last !== null && isUsable(last) ? last : (store ?? own)) };
}

/** The cluster's destination if it is a colleague's directory that this folder has not approved, or else null. */
export function unapprovedDirectory(ws: WorkspaceView): string | null {
  const to = sharedDestination(ws)?.to;
  if (to === undefined || isStoreUrl(to)) return null;
  return ws.consents.unrecorded(destinationClaims(ws)).length > 0 ? to : null;
}

/** The default destination as this folder last knew it. Leaves out a colleague's directory until it is approved. */
export function cachedDestination(ws: WorkspaceView): DestinationChoice {
  const shared = sharedDestination(ws);
  if (shared !== undefined && unapprovedDirectory(ws) === null) return { location: shared.to, shared };
  return { location: rememberedLocation(ws) ?? ownDirectory(ws) };
}

/** Whether the cluster has a destination of `belt backup`. */
export const hasDestination = async (ws: WorkspaceView): Promise<boolean> =>
  rememberedLocation(ws) !== null ||
  (await learnBackupState(ws))?.schedule != null ||
  sharedDestination(ws) !== undefined;

const KEY_OR_EMPTY =
  'Copy the key to that path, or pass it with --identity FILE. A new key requires an empty destination.';

/**
 * Throws `failed` if there are no backups, and `config` for the wrong key. With `keyForEmpty`, an empty destination
 * gets that key. Writes nothing to the destination.
 */
export async function openDestination(
  ws: WorkspaceView,
  choice: DestinationChoice,
  keyForEmpty?: () => Promise<Identities>,
): Promise<OpenDestination> {
  const mayBeNew = keyForEmpty !== undefined;
  const isHere = clusterExists(ws.home, ws.clusterName);
  if (!isHere && choice.location === undefined)
    throw new BeltError(
      'usage',
      `No cluster found here. Specify the destination with --from, and the backup key with --identity. ${LOST_FOLDER}`,
    );
  if (!isHere && choice.identity === undefined)
    throw new BeltError('usage', 'No cluster found here, so --identity is required', {
      hint: 'Pass the path of your copy of backup.key.',
    });
  if (isHere && mayBeNew) refuseNewerDestination(ws);
  const { to, shared } = await chooseDestination(ws, choice, { isWriting: mayBeNew });
  const access = isStoreUrl(to) ? await storeAccess(ws, to, { ...choice, shared: shared ?? choice.shared }) : null;
  const [, parent = to, named] = /^(.*)\/(cluster-[0-9a-f]{32})$/.exec(to) ?? [];
  const root = await filesAt(ws, parent, access ?? {});
  const own = isHere ? clusterFolderName(ws.cluster().tag.clusterId) : undefined;
  const isOwnOnly = own !== undefined && (choice.anyCluster !== true || choice.location === undefined);
  if (isOwnOnly && (named ?? own) !== own)
    throw new BeltError('usage', `${to} does not belong to cluster ${ws.clusterName}`, {
      hint: 'Run the command in an empty directory.',
    });

  const folder = named ?? (isOwnOnly ? own : await clusterOfKey(ws, root, own, choice.identity));
  const store = root.within(folder);
  const owner = await readOwner(store);
  if (owner === undefined && !mayBeNew && (await store.list('catalog')).length === 0)
    throw await noOwnBackups(root, folder);

  const hint = mayBeNew ? KEY_OR_EMPTY : undefined;
  const given = owner === undefined && mayBeNew ? await keyForEmpty() : identitiesFor(ws, choice.identity, hint);
  const found = await keyFor(store, given, owner);
  const later = found === undefined ? await laterKeyIn(ws, { to: parent, access, folder }, given) : null;
  if (later !== null)
    return openDestination(
      ws,
      { ...choice, ...access, location: later.to },
      keyForEmpty ?? (async () => later.identities),
    );
  if (found === undefined)
    throw new BeltError('config', `No key in ${given.file} matches the backups in ${to}`, {
      hint: 'Pass the matching key file with --identity.',
    });
  return {
    to: parent,
    store,
    access,
    isForeign: folder !== (own ?? folder),
    keys: found.keys,
    identities: { file: given.file, keys: [found.identity] },
  };
}

/** The destination without the folder of a later key. */
export const baseOf = (to: string): string => to.replace(/\/key-[0-9a-f]{16}$/, '');

export const keyLocation = (to: string, keys: WriterKeys): string => `${baseOf(to)}/key-${keyIdOf(keys)}`;

/**
 * The folder of one of these keys, for an operator who lacks the destination's earlier key, as after a lost computer.
 * The cluster's current key counts even before its first backup.
 */
async function laterKeyIn(
  ws: WorkspaceView,
  { to, access, folder }: Pick<OpenDestination, 'to' | 'access'> & { readonly folder: string },
  given: Identities,
): Promise<Pick<OpenDestination, 'to' | 'identities'> | null> {
  const current = clusterExists(ws.home, ws.clusterName) ? sharedKey(readFactsCache(ws).facts)?.id : undefined;
  for (const key of given.keys) {
    const keys = await writerKeysOf(key);
    const location = keyLocation(to, keys);
    if (location === to) continue;

    const owner = await readOwner((await filesAt(ws, location, access ?? {})).within(folder)).catch(failureIn);
    const isUsed = owner !== undefined && 'keyId' in owner && owner.keyId === keyIdOf(keys);
    const isNext = owner === undefined && keyIdOf(keys) === current && retiredIds(ws, BACKUP_KEY).length > 0;
    if (isUsed || isNext) return { to: location, identities: { ...given, keys: [key] } };
  }
  return null;
}

async function noOwnBackups(root: FileStore, own: string): Promise<BeltError> {
  // A store's policy may only allow this cluster's folder.
  const folders = await clusterFolders(root).catch((error: unknown) => failureIn(error) && []);
  const others = folders.filter((folder) => folder !== own);
  if (others.length === 0) return noBackups(root.location);
  return new BeltError(
    'failed',
    `No backup of this cluster found in ${root.location}. It has those of ${await describeClusters(root, others)}.`,
    {
      reason: 'not_found',
      hint: "To read another cluster's data, pass --from and its key with --identity to belt backup ls, extract or restore --volume.",
    },
  );
}

/** The folder of the cluster that the key belongs to. This folder's own cluster comes first. */
async function clusterOfKey(
  ws: WorkspaceView,
  root: FileStore,
  own: string | undefined,
  identity: string | undefined,
): Promise<string> {
  if (own !== undefined && identity === undefined) return own;
  const matches = async (folder: string): Promise<boolean> => {
    const store = root.within(folder);
    const owner = await readOwner(store);
    return owner !== undefined && (await keyFor(store, identitiesFor(ws, identity), owner)) !== undefined;
  };
  if (own !== undefined && (await matches(own))) return own;

  const folders = await clusterFolders(root);
  const matching: string[] = [];
  for (const folder of folders.length > 1 ? folders : []) if (await matches(folder)) matching.push(folder);
  const [first, ...others] = matching.length > 0 ? matching : folders;
  if (first === undefined) throw noBackups(root.location);
  if (others.length === 0) return first;
  if (own !== undefined && matching.length === 0 && folders.includes(own)) return own;
  throw new BeltError('usage', `${root.location} contains backups of ${others.length + 1} clusters`, {
    hint: `Specify one of ${await describeClusters(root, [first, ...others])}.`,
  });
}

const keyFor = async (
  store: FileStore,
  given: Identities,
  owner: DestinationOwner | undefined,
): ReturnType<typeof matchingKey> =>
  (await matchingKey(given.keys, owner)) ?? matchingKey(await unwrapKeys(store, given), owner);

async function matchingKey(
  identities: readonly string[],
  owner: DestinationOwner | undefined,
): Promise<{ identity: string; keys: WriterKeys } | undefined> {
  for (const identity of identities) {
    const keys = await writerKeysOf(identity);
    if (owner === undefined || keyIdOf(keys) === owner.keyId) return { identity, keys };
  }
  return undefined;
}

async function unwrapKeys(store: FileStore, given: Identities): Promise<string[]> {
  const keys: string[] = [];
  for (const { name } of (await store.list('keys')).slice(0, WRAPPED_KEYS_MAX)) {
    const plain = await decrypt(await readWhole(store, `keys/${name}`, 65_536), given, name).catch(() => null);
    if (plain !== null) keys.push(...readIdentities(Buffer.from(plain).toString(), name).keys);
  }
  return keys;
}

/** Names a recipient's copy of the backup key. */
export const recipientId = (recipient: string): string => computeHash('sha256', recipient).slice(0, 16);

/**
 * Stores the backup key for each recipient, who can then open every backup in the destination. The operators of a store
 * count too, so that its loss does not take the backups with it.
 */
export async function shareKey(
  ws: WorkspaceView,
  { store, identities }: OpenDestination,
  recipients: readonly string[],
): Promise<void> {
  const operators = operatorKeys(readStoreFile(ws.cluster().files)?.members ?? {});
  for (const recipient of new Set([...recipients, ...operators]))
    await store.put(
      `keys/${recipientId(recipient)}.age`,
      await encrypt(Buffer.from(`${identities.keys.join('\n')}\n`), [recipient]),
    );
}
