/**
 * The store: a bucket or directory that has a cluster's keys for its members, so that `.belt/` is only a cache.
 *
 * Each command first brings the folder up to the store's newest revision, and then runs on that folder as it does without
 * a store. Keys travel in one direction. `writeKeys()` stores a new key before it reaches any folder, so the store's keys
 * always win. The location (location.ts) is merged, and uploaded during and after a command. revision.ts has the format
 * and explains why a forger fails, and trust.ts decides about an unknown signing key.
 */
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';

import { issuedAt } from '../../certs/identity.ts';
import { clusterClaim } from '../../config/consent.ts';
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { leavingOperators } from '../../planning/members/members.ts';
import { clusterExists, clusterFiles, viewCluster } from '../../state/cluster.ts';
import { writeDeferredFile } from '../../state/deferred-file.ts';
import { ensureHome, listClusters } from '../../state/home.ts';
import { noteRemovals } from '../../state/removals.ts';
import { writeRestoreFile } from '../../state/restore-file.ts';
import { readStoreFile, type StoreFile, writeStoreFile } from '../../state/store-file.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import { cacheFacts } from '../../workspace/facts/learn.ts';
import type { FileInFolder } from '../../workspace/key-store-port.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { hasStore, sharedStore } from '../../workspace/write-keys.ts';
import type { Identities } from '../../swarm/recovery/backup-keys.ts';
import { addIdentities } from '../keys/own-identity.ts';
import { type Bundle, createFolder, KEY_FILES, readBundle, replaceInFolder } from '../keys/bundle.ts';
import { type DeclaredStore, initialConfig, readDeclaredStore, resolveStore } from './declared-store.ts';
import {
  decodeLocation,
  folderLocation,
  generationOf,
  type Location,
  locationDigests,
  mergeLocations,
} from './location.ts';
import { ensureMemberCertificate } from './member-certificate.ts';
import { hasVouchedForAll, type Revision } from './revision.ts';
import {
  changeStore,
  isBehind,
  keysDigest,
  movedError,
  publicKeysDigest,
  oneAtATime,
  rolledBack,
} from './save-store.ts';
import { decryptPart, type OwnMember, ownMember, STORE_WAIT_MS, withStore } from './store-client.ts';
import { requireTrusted } from './trust.ts';

export { closeStore, saveKeys, updateStore as update, uploadLocation } from './save-store.ts';

/** These can recreate the folder from a backup or a manager, so they continue without a store and a cache. */
const WORKS_WITHOUT_STORE = /^(recover|swarm adopt|backup (restore|ls|show|verify|drill))$/;

/** A revision as one member can read it. */
interface Opened {
  readonly head: Revision;
  readonly own: OwnMember;
  /** The cluster's keys, or a reader's certificate. */
  readonly keys: Bundle;
}

const keyFilesOf = ({ role }: OwnMember): readonly string[] =>
  role === 'reader' ? ['ca.crt', 'operator.key', 'operator.crt'] : KEY_FILES;

/** Where `cluster rm` keeps what outlives a cluster. */
const archiveOf = (ws: Workspace, id: string): string =>
  path.join(ws.home.folder, '_backups', `${ws.clusterName}-${id.slice(0, 8)}`);

/** Moves a folder that no longer belongs to the store's cluster out of the way. Nothing is deleted. */
function archiveFolder(ws: Workspace): string {
  const { files, tag } = ws.cluster();
  const target = path.join(archiveOf(ws, tag.clusterId), `folder-${ws.ports.now()}`);
  mkdirSync(path.dirname(target), { recursive: true, mode: 0o700 });
  renameSync(files.folder, target);
  return target;
}

/** The key of a removed cluster still opens its backups, and a pipeline has discarded the folder that kept it. */
function acceptRemoval(ws: Workspace, { head, keys }: Opened): void {
  const { home, clusterName: name } = ws;
  const exists = clusterExists(home, name);
  // A folder that never came from the store has another cluster, or has restored this one.
  if (exists && (!hasStore(ws) || viewCluster(home, name).cluster.id !== head.clusterId)) return;

  ensureHome(home);
  if (exists) ws.tell('store_note', `Cluster ${name} was removed. Its folder is now ${archiveFolder(ws)}`);
  noteRemovals(home, [`cluster/${name}`]);

  const backupKey = keys.get('backup.key');
  const file = path.join(archiveOf(ws, head.clusterId), 'backup.key');
  if (backupKey === undefined || existsSync(file)) return;
  mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
  replaceFileSync(file, backupKey);
  ws.tell('store_note', `Cluster ${name} was removed. The key of its backups is now ${file}`);
}

/** A folder without machines has lost the race of two first applies. Throws `refused` for any other stranger. */
function setAsideOtherCluster(ws: Workspace, head: Revision, cached: StoreFile | null): void {
  const { state, files } = ws.cluster();
  if (state.cluster.id === head.clusterId) return;

  const isUnused = Object.keys({ ...state.machines, ...state.orders }).length === 0;
  if (cached === null && !isUnused)
    throw new BeltError('refused', `The store has another cluster named ${head.cluster} than ${files.folder}`, {
      hint: 'Give this cluster a store of its own, or use an empty directory for the one in the store.',
    });
  ws.tell('store_note', `The store has a newer cluster ${head.cluster}. The former folder is now ${archiveFolder(ws)}`);
}

async function createFrom(ws: Workspace, declared: DeclaredStore, { head, own, keys }: Opened): Promise<void> {
  const location = await decryptPart(head.location, own);
  const { facts } = decodeLocation(location);
  const config = await initialConfig(ws, declared, facts);

  const selects = listClusters(ws.home).length === 0;
  try {
    createFolder(ws, head.cluster, new Map([...location, ...keys, ['config.yml', config]]), { selects });
  } catch (error) {
    // Another command in this directory has been faster.
    if (!clusterExists(ws.home, head.cluster)) throw error;
  }
  await cacheFacts(ws, facts);
}

async function applyLocation(ws: Workspace, own: Location, merged: Location): Promise<void> {
  const { files } = ws.cluster();
  const { machines, hostKeys, hasController } = merged.state;
  const records = { machines, hostKeys, hasController };
  if (JSON.stringify({ ...own.state, ...records }) !== JSON.stringify(own.state))
    await ws.change(({ store }) => store.change((state) => void Object.assign(state, records)));

  agentCacheIn(files.folder).replace({ ...merged.agents, expires: own.agents.expires });
  await cacheFacts(ws, merged.facts);
  if (merged.deferred.length + own.deferred.length > 0) writeDeferredFile(files.folder, merged.deferred);
  writeRestoreFile(files, merged.restore);
}

/** Returns the digests to keep if the folder has a change that it has not uploaded yet, or else null. */
async function updateFrom(
  ws: Workspace,
  { head, own, keys }: Opened,
  cached: StoreFile | null,
): Promise<ReturnType<typeof locationDigests> | null> {
  const { folder } = ws.cluster().files;
  const local = readBundle(folder, KEY_FILES);
  const before = folderLocation(ws);
  const stored = decodeLocation(await decryptPart(head.location, own));

  // A folder that was recreated without the store may have brought the cluster back with the keys of its backup.
  const isNewer =
    issuedAt(local.get('ca.crt') ?? '') > issuedAt(keys.get('ca.crt') ?? '') ||
    (generationOf(before) > generationOf(stored) && publicKeysDigest(local) !== head.publicKeys);
  if (cached === null && isNewer)
    throw new BeltError(
      'failed',
      `The cluster now runs with the keys in ${folder}, and the store has others. Delete belt-store/${head.cluster} there, run belt apply here, and rotate the keys.`,
    );

  // A folder from before the store may have the only copy of the backup key.
  const names = keyFilesOf(own).filter((name) => name !== 'backup.key' || keys.has(name));
  for (const name of names) replaceInFolder(folder, name, keys.get(name));

  const digests = locationDigests(before);
  const hasNews = cached !== null && digests.managers !== cached.synced.managers;
  const now = ws.ports.now();
  if (head.revision !== cached?.revision)
    await applyLocation(
      ws,
      before,
      hasNews ? mergeLocations(before, stored, now) : mergeLocations(stored, before, now),
    );

  return digests.location === cached?.synced.location ? null : (cached?.synced ?? locationDigests(stored));
}

async function readNewest(
  ws: Workspace,
  to: string,
  cached: StoreFile | null,
): Promise<{ readonly head: Revision; readonly path: string } | null> {
  const waitMs = clusterExists(ws.home, ws.clusterName) ? STORE_WAIT_MS.optional : STORE_WAIT_MS.required;
  return withStore(ws, to, waitMs, async (store) => {
    const head = await store.newest();
    if (cached !== null && isBehind(head, cached)) throw rolledBack(cached);
    return head && { head, path: store.pathOf(head.revision) };
  });
}

/** Brings the folder up to the newest revision. Returns null for an empty store, or a removed cluster. */
async function synchronize(ws: Workspace, to: string, declared: DeclaredStore | null): Promise<Opened | null> {
  const files = clusterFiles(ws.home, ws.clusterName);
  const former = readStoreFile(files);
  let cached = former?.to === to ? former : null;
  const newest = await readNewest(ws, to, cached);
  if (newest === null) return null;

  const { head } = newest;
  if (head.movedTo !== null) {
    if (head.movedTo === 'off' && head.signer === cached?.signer) leaveStore(ws);
    throw movedError(to, head.movedTo);
  }

  const own = await ownMember(ws, head.members);
  const keys = await decryptPart(own.role === 'reader' ? (head.readers[own.name] ?? '') : head.keys, own);
  const opened = { head, own, keys };
  if (head.signer !== cached?.signer) {
    if (declared === null) throw new BeltError('refused', `${newest.path} can only be verified with the cluster file`);
    await requireTrusted(ws, declared, { ...opened, revision: head, path: newest.path });
  }
  if (head.isRemoved) {
    acceptRemoval(ws, opened);
    return null;
  }

  if (clusterExists(ws.home, ws.clusterName)) setAsideOtherCluster(ws, head, cached);
  const isNew = !clusterExists(ws.home, ws.clusterName);
  if (isNew) cached = null;
  if (isNew && declared !== null) await createFrom(ws, declared, opened);

  const hasKeys = keysDigest(readBundle(files.folder, KEY_FILES)) === cached?.synced.keys;
  if (head.revision === cached?.revision && hasKeys) return opened;

  const pending = isNew ? null : await updateFrom(ws, opened, cached);
  const synced = {
    ...(pending ?? locationDigests(folderLocation(ws))),
    keys: keysDigest(readBundle(files.folder, KEY_FILES)),
  };
  writeStoreFile(files, { ...head, to, synced });
  if (keys.has('ssh_key.pub')) ws.consents.add([clusterClaim(head.cluster, keys.get('ssh_key.pub')?.trim() ?? '')]);
  return opened;
}

/** With every operator's voucher in the store, the others still trust it after any one of them has left. */
async function vouch(ws: Workspace, { head, own }: Opened): Promise<void> {
  if (own.role === 'operator' && !hasVouchedForAll(head, own))
    await changeStore(ws, {}, STORE_WAIT_MS.optional).catch(failureIn);
}

function warnOfPendingRemoval(ws: Workspace, { head }: Opened, declared: DeclaredStore | null): void {
  if (ws.command === 'plan' || ws.command === 'apply') return;

  const unlisted = declared === null ? [] : leavingOperators(head.members, declared.members);
  if (unlisted.length > 0)
    ws.tell(
      'store_problem',
      `The store has members that this cluster file lacks: ${unlisted.join(', ')}. Update your checkout, or run belt apply to remove them.`,
    );
}

/** Continues with what the folder has. Throws `failure` if the command cannot. */
async function useCache(ws: Workspace, to: string, failure: BeltError): Promise<void> {
  const exists = clusterExists(ws.home, ws.clusterName);
  const isFatal = failure.code === 'state_newer' || ws.signal.aborted;
  if (isFatal || !(exists || WORKS_WITHOUT_STORE.test(ws.command))) throw failure;

  const cached = exists ? readStoreFile(ws.cluster().files) : null;
  // The store has answered, and contradicts a folder that never came from it.
  if (exists && cached === null && failure.code === 'refused') throw failure;

  const instead = exists ? "belt uses this folder's copy of the keys" : 'belt continues without it';
  ws.tell('store_problem', `Failed to open the store ${to}, so ${instead}: ${failure.message}`);
  if (cached === null) return;

  const own = await ownMember(ws, cached.members).catch(failureIn);
  if (!isBeltError(own) && own.role === 'operator') await ensureMemberCertificate(ws, own.name);
}

/** The stores that a command has opened. `plan` and `apply` ask again when they have read their own file. */
const openedBy = new WeakMap<object, Set<string>>();

export async function open(base: Workspace, found: FileInFolder | null): Promise<void> {
  // The folder is a cache, which a dry run fills too.
  const ws = base.with({ dryRun: false });
  const files = clusterFiles(ws.home, ws.clusterName);
  const cached = readStoreFile(files);
  const keepCache = (error: unknown): null | Promise<never> =>
    cached === null ? Promise.reject(error) : failureIn(error) && null;
  const declared = found && (await readDeclaredStore(ws, found).catch(keepCache));
  const to = declared?.to ?? cached?.to;
  if (to === undefined) return;

  const done = openedBy.get(ws.grants) ?? new Set<string>();
  openedBy.set(ws.grants, done);
  if (done.has(`${files.folder} ${to}`)) return;
  done.add(`${files.folder} ${to}`);

  // A cluster moves to another store only with the newest keys of the former one.
  if (cached !== null && cached.to !== to)
    await oneAtATime(() => synchronize(ws, cached.to, declared)).catch(failureIn);

  const opened = await oneAtATime(() => synchronize(ws, to, declared)).catch(failureIn);
  if (isBeltError(opened)) return useCache(ws, to, opened);
  if (opened === null) return;

  if (opened.own.role === 'operator') await ensureMemberCertificate(ws, opened.own.name);
  await vouch(ws, opened);
  warnOfPendingRemoval(ws, opened, declared);
}

/**
 * For a folder that a backup has recreated outside a checkout. The backup names the store and its members, and the store
 * may have newer keys than the backup. Throws `refused` if it has, and this user cannot get them.
 */
export async function openShared(ws: Workspace, identities: Identities | null): Promise<void> {
  const shared = sharedStore(ws);
  if (shared === null || hasStore(ws)) return;

  if (identities !== null) addIdentities(ws, identities);
  const folder = path.dirname(ws.home.folder);
  const file = { name: "the backup's members", content: '' };
  const declared = { file, folder, to: resolveStore(shared.to, folder), members: shared.members };
  const newest = await readNewest(ws, declared.to, null).catch(failureIn);
  const head = isBeltError(newest) ? undefined : newest?.head;
  // The restore of a removed cluster starts over, and its next apply fills the store.
  if (newest === null || head?.isRemoved || (head && head.clusterId !== ws.cluster().tag.clusterId)) return;

  const synced = (): Promise<Opened | null> => synchronize(ws.with({ dryRun: false }), declared.to, declared);
  const opened = isBeltError(newest) ? newest : await oneAtATime(synced).catch(failureIn);
  if (opened === null) return;
  if (!isBeltError(opened) && opened.own.role === 'operator') return ensureMemberCertificate(ws, opened.own.name);

  const reason = isBeltError(opened) ? opened.message : `${opened.own.name} is a reader`;
  const own = publicKeysDigest(readBundle(ws.cluster().files.folder, KEY_FILES));
  if (head?.movedTo === null && head.publicKeys !== own)
    throw new BeltError(
      'refused',
      `The backup has retired keys, and the current ones are in ${declared.to}. ${reason}`,
      {
        hint: 'Run the command in a checkout, or with the key of an operator in BELT_IDENTITY.',
      },
    );
  ws.tell('store_problem', `Failed to open the store ${declared.to}, so belt uses the keys in the backup: ${reason}`);
}

/** Makes the folder the only place of its keys again. The store keeps its revisions. */
export function leaveStore(ws: Workspace): void {
  rmSync(ws.cluster().files.storeCache, { force: true });
}
