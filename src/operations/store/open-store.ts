/**
 * The store: a bucket or directory that has a cluster's keys for its members, so that `.belt/` is only a cache.
 *
 * Each command first brings the folder up to the store's newest revision, and then runs on that folder as it does without
 * a store. `writeKeys()` stores a new key before it reaches any folder, so the store's keys win as long as its revisions
 * continue those that the folder has seen. After a rollback, the managers decide (outdated.ts). The location (location.ts)
 * is merged, and uploaded during and after a command. revision.ts has the format and explains why a forger fails, and
 * trust.ts decides about an unknown signing key.
 */
import { existsSync, mkdirSync, renameSync } from 'node:fs';
import path from 'node:path';

import { issuedAt } from '../../certs/identity.ts';
import { clusterClaim } from '../../config/consent.ts';
import { BeltError, cmd, failureIn, isBeltError, MANAGER_OF_OTHER_CA } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { newestFacts } from '../../planning/facts/fact.ts';
import { leavingOperators } from '../../planning/members/members.ts';
import { clusterExists, clusterFiles, viewCluster } from '../../state/cluster.ts';
import { writeDeferredFile } from '../../state/deferred-file.ts';
import { ensureHome, listClusters } from '../../state/home.ts';
import { noteRemovals } from '../../state/removals.ts';
import { writeRestoreFile } from '../../state/restore-file.ts';
import { readStoreFile, type StoreFile, writeStoreFile } from '../../state/store-file.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { cacheFacts } from '../../workspace/facts/learn.ts';
import type { FileInFolder } from '../../workspace/key-store-port.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { hasStore, sharedStore } from '../../workspace/write-keys.ts';
import type { Identities } from '../../swarm/recovery/backup-keys.ts';
import { isStoreUrl } from '../backup-store/store-access.ts';
import { addIdentities } from '../keys/own-identity.ts';
import { type Bundle, createFolder, KEY_FILES, readBundle, replaceInFolder } from '../keys/bundle.ts';
import { type DeclaredStore, initialConfig, readDeclaredStore, resolveStore } from './declared-store.ts';
import { keysDigest, publicKeysDigest } from './draft.ts';
import { leaveStore } from './close-store.ts';
import { decodeLocation, folderLocation, generationOf, type Location, locationDigests } from './location.ts';
import { certificateToStore, ensureMemberCertificate } from './member-certificate.ts';
import { mergeLocations } from './merge-locations.ts';
import { allBackupKeys, askManagers, findOutdated, hasAllKeys, hasBackupKey, otherStore } from './outdated.ts';
import { type Head, hasVouchedForAll } from './revision.ts';
import { changeStore, oneAtATime } from './save-store.ts';
import { decryptPart, type OwnMember, ownMember, STORE_WAIT_MS, withStore } from './store-client.ts';
import { lostRevision, movedError, otherStoreError, ROLLED_BACK, rolledBack } from './store-errors.ts';
import { hasMachinesLeft, requireTrusted } from './trust.ts';

export { closeStore } from './close-store.ts';
export { saveKeys, uploadLocation } from './save-store.ts';
export { leaseFromStore } from './store-lease.ts';

/** These can recreate the folder from a backup or a manager, so they continue without a store and a cache. */
const WORKS_WITHOUT_STORE = /^(recover|swarm adopt|backup (restore|ls|show|verify|drill))$/;

const REMOVES_CLUSTER = /^(destroy|cluster rm)$/;

/** A store that has moved more often than this since a backup is not followed. */
const MOVES_MAX = 10;

/** A revision as one member can read it. */
interface Opened {
  readonly head: Head;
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
function setAsideOtherCluster(ws: Workspace, head: Head, cached: StoreFile | null): void {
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

/** A revision that is about to replace what a folder has. */
interface Incoming extends Opened {
  readonly to: string;
  readonly stored: Location;
  /** Whether it does not continue the revision that the folder has seen. */
  readonly isFork: boolean;
}

/** Throws unless the folder may give up its keys for the store's. It never gives up one that may be current. */
async function requireNewer(ws: Workspace, incoming: Incoming, cached: StoreFile | null): Promise<void> {
  const { to, head, keys, stored, isFork } = incoming;
  const { folder } = ws.cluster().files;
  const local = readBundle(folder, KEY_FILES);
  const failure = isFork ? await askManagers(ws) : null;

  const facts = newestFacts(readFactsCache(ws).facts, stored.facts);
  const named = otherStore(ws, to, facts, stored.facts);
  if (named !== null && cached === null) throw otherStoreError(to, named);

  // A folder that was recreated without the store may have brought the cluster back with the keys of its backup.
  const isNewer =
    issuedAt(local.get('ca.crt') ?? '') > issuedAt(keys.get('ca.crt') ?? '') ||
    (generationOf(folderLocation(ws)) > generationOf(stored) && publicKeysDigest(local) !== head.publicKeys);
  if (cached === null && isNewer)
    throw new BeltError(
      'failed',
      `The cluster now runs with the keys in ${folder}, and the store has others. Delete belt-store/${head.cluster} there, run belt apply here, and rotate the keys.`,
      { hint: cmd`belt apply` },
    );

  const ownFaults = await findOutdated({ keys: local, members: (cached ?? head).members }, facts);
  if (failure?.reason === MANAGER_OF_OTHER_CA) ownFaults.push('ca');
  const storeFaults = await findOutdated({ keys, members: head.members }, facts);

  // Backup keys are only ever added to a folder, so a store that lacks one takes nothing from it.
  const losses = storeFaults.filter(
    (one) => !ownFaults.includes(one) && (one !== 'backup-key' || ownFaults.length === 0),
  );
  if (isFork && cached !== null && (losses.length > 0 || (ownFaults.length === 0 && !hasAllKeys(keys, local))))
    throw lostRevision(to, cached.revision);
  if (losses.length > 0) throw rolledBack(to, losses);
}

/** Returns the digests on which the folder and the store agree afterwards. */
async function updateFrom(
  ws: Workspace,
  { head, own, keys, stored, isFork }: Incoming,
  cached: StoreFile | null,
): Promise<ReturnType<typeof locationDigests>> {
  const { folder } = ws.cluster().files;
  const backupKeys = allBackupKeys(keys, readBundle(folder, KEY_FILES));
  for (const name of keyFilesOf(own))
    replaceInFolder(folder, name, name === 'backup.key' ? backupKeys : keys.get(name));

  const before = folderLocation(ws);
  const base = isFork ? { managers: '', restore: '' } : (cached?.synced ?? null);
  if (head.hash !== cached?.hash || !cached.isMerged)
    await applyLocation(ws, before, mergeLocations({ own: before, stored, base, nowMs: ws.ports.now() }));

  const after = locationDigests(folderLocation(ws));
  const inStore = locationDigests(stored);
  const hadUploaded = !isFork && locationDigests(before).location === cached?.synced.location;
  return hadUploaded && after.managers === inStore.managers && after.restore === inStore.restore ? after : inStore;
}

interface Newest {
  readonly head: Head & { readonly path: string };
  readonly isFork: boolean;
}

/** A new checkout has nothing else to show for a failure than the bucket's own words. */
function explainFailure(to: string, failure: BeltError): BeltError {
  if (failure.code !== 'failed' || !isStoreUrl(to)) return failure;
  return new BeltError('failed', `Failed to read the store ${to}: ${failure.message}`, {
    cause: failure,
    hint: failure.hint ?? {
      rerun: true,
      text: 'Check the bucket and its credentials. To recover without the store, run belt recover --from DESTINATION --identity FILE.',
    },
  });
}

async function readNewest(ws: Workspace, to: string, cached: StoreFile | null): Promise<Newest | null> {
  const hasFolder = clusterExists(ws.home, ws.clusterName);
  const read = withStore(ws, to, hasFolder ? STORE_WAIT_MS.optional : STORE_WAIT_MS.required, async (store) => {
    const head = await store.newest();
    if (cached === null) return head && { head, isFork: false };

    const isFork = head === null || !(await store.descends(head, cached));
    const isOpen = head?.clusterId === viewCluster(ws.home, ws.clusterName).cluster.id && !head.isRemoved;
    if (head === null || (isFork && !isOpen)) throw lostRevision(to, cached.revision);
    return { head, isFork };
  });
  return read.catch((error: unknown) => Promise.reject(hasFolder ? error : explainFailure(to, failureIn(error))));
}

/** Creates a folder for a removed cluster whose machines are still listed, such as those of a late `belt create`. */
async function reopenForRemoval(ws: Workspace, declared: DeclaredStore | null, opened: Opened): Promise<void> {
  if (declared === null || opened.own.role !== 'operator' || clusterExists(ws.home, ws.clusterName)) return;
  if (!REMOVES_CLUSTER.test(ws.command) || !(await hasMachinesLeft(ws, declared, opened.head.clusterId))) return;

  await createFrom(ws, declared, opened);
  await ws.change(({ store }) => store.change((state) => void Object.assign(state, { machines: {}, hostKeys: {} })));
  agentCacheIn(ws.cluster().files.folder).learnManagers([], null);
  await ensureMemberCertificate(ws, opened.own.name);
}

/** Brings the folder up to the newest revision. Returns null for an empty store, or a removed cluster. */
async function synchronize(ws: Workspace, to: string, declared: DeclaredStore | null): Promise<Opened | null> {
  const files = clusterFiles(ws.home, ws.clusterName);
  const former = readStoreFile(files);
  let cached = former?.to === to ? former : null;
  const newest = await readNewest(ws, to, cached);
  if (newest === null) return null;

  const { head, isFork } = newest;
  if (head.movedTo !== null) {
    if (head.movedTo === 'off' && head.signer === cached?.signer && !isFork) leaveStore(ws);
    throw movedError(to, head.movedTo, declared?.file.name);
  }

  const own = await ownMember(ws, head.members);
  const keys = await decryptPart(own.role === 'reader' ? (head.readers[own.name] ?? '') : head.keys, own);
  const opened = { head, own, keys };
  if (head.signer !== cached?.signer) {
    if (declared === null) throw new BeltError('refused', `${head.path} can only be verified with the cluster file`);
    await requireTrusted(ws, declared, { ...opened, revision: head, path: head.path });
  }
  if (head.isRemoved) {
    acceptRemoval(ws, opened);
    await reopenForRemoval(ws, declared, opened);
    return null;
  }

  if (clusterExists(ws.home, ws.clusterName)) setAsideOtherCluster(ws, head, cached);
  const isNew = !clusterExists(ws.home, ws.clusterName);
  if (isNew) cached = null;
  if (isNew && declared !== null) await createFrom(ws, declared, opened);

  const hasKeys = keysDigest(readBundle(files.folder, KEY_FILES)) === cached?.synced.keys;
  if (head.hash === cached?.hash && cached.isMerged && hasKeys) return opened;

  let digests = locationDigests(folderLocation(ws));
  if (!isNew) {
    const incoming = { ...opened, to, isFork, stored: decodeLocation(await decryptPart(head.location, own)) };
    await requireNewer(ws, incoming, cached);
    digests = await updateFrom(ws, incoming, cached);
  }

  ws.unsaved.unusableStore = undefined;
  const synced = { ...digests, keys: keysDigest(readBundle(files.folder, KEY_FILES)) };
  writeStoreFile(files, { ...head, to, isMerged: true, synced });
  if (keys.has('ssh_key.pub')) ws.consents.add([clusterClaim(head.cluster, keys.get('ssh_key.pub')?.trim() ?? '')]);
  return opened;
}

/** Reads the store again, for a command that has waited for its lease. */
export async function catchUp(ws: Workspace): Promise<void> {
  const cached = readStoreFile(ws.cluster().files);
  if (cached !== null) await oneAtATime(ws, () => synchronize(ws, cached.to, null));
}

export const managersDigest = (ws: WorkspaceView): string => locationDigests(folderLocation(ws)).managers;

/** Gives the store the cluster's current backup key, if only this folder has it. */
async function returnBackupKey(ws: Workspace, stored: Bundle): Promise<void> {
  const { folder, backupKey } = ws.cluster().files;
  const local = readBundle(folder, ['backup.key']);
  const text = local.get('backup.key');
  if (text === undefined || text === stored.get('backup.key')) return;

  const { facts } = readFactsCache(ws);
  if ((await hasBackupKey(local, facts)) && !(await hasBackupKey(stored, facts)))
    await changeStore(ws, { keys: { [backupKey]: text } }, STORE_WAIT_MS.optional).catch(failureIn);
}

/**
 * Gives an operator's folder a certificate, and the store what it lacks of this operator. With every operator's voucher
 * in the store, the others still trust it after any one of them has left. The next command repeats a failed write.
 */
async function signIn(ws: Workspace, { head, own, keys }: Opened): Promise<void> {
  const part = Object.hasOwn(head.operators, own.name) ? head.operators[own.name] : undefined;
  const stored = part === undefined ? null : await decryptPart(part, own);
  await ensureMemberCertificate(ws, own.name, stored);
  await returnBackupKey(ws, keys);

  const certificate = certificateToStore(ws, own.name, stored);
  if (certificate === undefined && hasVouchedForAll(head, own)) return;

  await askManagers(ws);
  await changeStore(ws, { certificate }, STORE_WAIT_MS.optional).catch(failureIn);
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
  if (cached === null || failure.reason === ROLLED_BACK || failure.code === 'state_damaged')
    ws.unsaved.unusableStore = failure;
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
    await oneAtATime(ws, () => synchronize(ws, cached.to, declared)).catch(failureIn);

  const opened = await oneAtATime(ws, () => synchronize(ws, to, declared)).catch(failureIn);
  if (isBeltError(opened)) return useCache(ws, to, opened);
  if (opened === null) return;

  if (opened.own.role === 'operator') await signIn(ws, opened);
  warnOfPendingRemoval(ws, opened, declared);
}

/** A backup may name a store that the cluster has left since. */
async function followMoves(
  ws: Workspace,
  first: string,
  folder: string,
): Promise<{ readonly to: string; readonly newest: Newest | BeltError | null }> {
  for (let to = first, moves = 0; ; moves += 1) {
    const newest = await readNewest(ws, to, null).catch(failureIn);
    const movedTo = isBeltError(newest) ? null : (newest?.head.movedTo ?? null);
    if (movedTo === null || movedTo === 'off' || moves === MOVES_MAX) return { to, newest };
    to = resolveStore(movedTo, folder);
  }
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
  const { to, newest } = await followMoves(ws, resolveStore(shared.to, folder), folder);
  const declared = { file, folder, to, members: shared.members };
  const head = isBeltError(newest) ? undefined : newest?.head;
  // The restore of a removed cluster starts over, and its next apply fills the store.
  if (newest === null || head?.isRemoved || (head && head.clusterId !== ws.cluster().tag.clusterId)) return;

  const synced = (): Promise<Opened | null> => synchronize(ws.with({ dryRun: false }), declared.to, declared);
  const opened = isBeltError(newest) ? newest : await oneAtATime(ws, synced).catch(failureIn);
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
  if (isBeltError(opened) && head?.movedTo !== 'off') ws.unsaved.unusableStore = opened;
}
