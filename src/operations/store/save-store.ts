/** Appends to a folder's own store. Each write builds on the newest revision, and starts over if another writer came first. */
import path from 'node:path';
import pLimit, { type LimitFunction } from 'p-limit';

import { BeltError, failureIn } from '../../errors.ts';
import { type Facts, newestFacts } from '../../planning/facts/fact.ts';
import { certificateName, endedCertificates, type Members } from '../../planning/members/members.ts';
import type { Removal } from '../../schemas/key-store.ts';
import { readStoreFile, type StoreFile, writeStoreFile } from '../../state/store-file.ts';
import { noteFacts } from '../../workspace/facts/publish.ts';
import type { KeyChanges } from '../../workspace/key-store-port.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { STORE_FACT, storeIn } from '../../workspace/write-keys.ts';
import { noteUnrecorded } from '../certs/unrecorded.ts';
import { type Bundle, readBundle, replaceInFolder } from '../keys/bundle.ts';
import { encryptDraft, keysDigest, SIGNING_KEY, withFacts } from './draft.ts';
import { describeIssued, rootsIn, stillValid, withLeavers } from './issued.ts';
import { decodeLocation, folderLocation, generationOf, type Location, locationDigests } from './location.ts';
import { mergeLocations } from './merge-locations.ts';
import { askManagers, findOutdated, type Holdings, type Outdated, otherStore } from './outdated.ts';
import { type Head, newSigningKey, type Revision, signerOf, withVoucher } from './revision.ts';
import {
  decryptPart,
  encryptPart,
  type OwnMember,
  ownMember,
  STORE_WAIT_MS,
  type StoreClient,
  withStore,
} from './store-client.ts';
import {
  changedMeanwhile,
  lostRevision,
  movedError,
  otherStoreError,
  removedMeanwhile,
  rolledBack,
  writeHint,
} from './store-errors.ts';

const queues = new WeakMap<object, LimitFunction>();

/** A command also uploads in the background, and its writes share `store.json`. */
export function oneAtATime<T>(ws: WorkspaceView, act: () => Promise<T>): Promise<T> {
  return queues.getOrInsertComputed(ws.grants, () => pLimit(1))(act);
}

/** What a new revision changes, apart from the location. */
export interface StoreChange {
  readonly keys?: KeyChanges;
  readonly members?: Members;
  readonly removal?: Removal | null;
  /** Replace the signing key, because an operator leaves. */
  readonly resigns?: boolean;
  /** The names of certificates that were revoked. A reader who is still a member gets a new one. */
  readonly revoked?: readonly string[];
  /** The names of unlisted readers whose certificates the managers have recorded. */
  readonly recorded?: readonly string[];
  /** The former stores that are closed now. */
  readonly closed?: readonly string[];
  /** The writer's certificate and its key, for their other checkouts. */
  readonly certificate?: Bundle | undefined;
}

const changesKeys = ({ keys, members, removal, recorded }: StoreChange): boolean =>
  [keys, members, removal, recorded].some((part) => part !== undefined);

function withChanges(keys: Bundle, { keys: changes = {}, resigns }: StoreChange): Bundle {
  const changed = new Map(keys);
  for (const [file, text] of Object.entries(changes)) {
    if (text === null) changed.delete(path.basename(file));
    else changed.set(path.basename(file), text);
  }
  if (resigns) changed.set(SIGNING_KEY, newSigningKey());
  return changed;
}

/** The newest revision of the folder's own store. Throws unless that is open, and continues what the folder has seen. */
export async function readNewestOf(store: StoreClient, cached: StoreFile): Promise<Head> {
  const head = await store.newest();
  if (head === null || !(await store.descends(head, cached))) throw lostRevision(cached.to, cached.revision);
  if (head.movedTo !== null) throw movedError(cached.to, head.movedTo);
  if (head.isRemoved) throw removedMeanwhile(head.cluster);
  if (head.signer !== cached.signer) throw changedMeanwhile(cached.to);
  return head;
}

const FILES_OF: Readonly<Record<Outdated, RegExp | null>> = {
  members: null,
  'backup-key': /^backup\.key$/,
  'ssh-keys': /^ssh_key/,
  ca: /^ca\./,
};

const isRecovering = (own: Location, stored: Location): boolean =>
  own.restore !== null || stored.restore !== null || generationOf(own) > generationOf(stored);

/** The newest revision, decrypted. */
interface Base extends Holdings {
  readonly to: string;
  readonly stored: Location;
}

/**
 * Throws unless the store is the one that the cluster names, with its current members and keys. A write that replaces
 * an outdated key repairs the store, and a recovery must always be able to store its managers.
 */
async function requireCurrent(ws: WorkspaceView, base: Base, own: Location, change: StoreChange): Promise<void> {
  const facts: Facts = newestFacts(own.facts, base.stored.facts);
  const named = otherStore(ws, base.to, facts, base.stored.facts);
  if (named !== null) throw otherStoreError(base.to, named);
  if (!changesKeys(change) && isRecovering(own, base.stored)) return;

  const written = Object.keys(change.keys ?? {}).map((file) => path.basename(file));
  const outdated = await findOutdated(base, facts);
  const isRepair = outdated.some((one) => written.some((name) => FILES_OF[one]?.test(name)));
  // A new key must not reach a former member.
  if (outdated.includes('members') || (outdated.length > 0 && !isRepair)) throw rolledBack(base.to, outdated);
}

/** The members' certificate bundles that stay. */
function keptBundles(head: Revision, bundles: Revision['readers'], change: StoreChange): Revision['readers'] {
  const ended = [...endedCertificates(head.members, change.members ?? head.members), ...(change.revoked ?? [])];
  const staying = Object.entries(head.members).filter(([name, one]) => !ended.includes(certificateName(name, one)));
  return Object.fromEntries(Object.entries(bundles).filter(([name]) => staying.some(([kept]) => kept === name)));
}

async function operatorBundles(
  ws: WorkspaceView,
  head: Revision,
  change: StoreChange,
  { name, recipient }: OwnMember,
): Promise<Revision['operators']> {
  const kept = keptBundles(head, head.operators, change);
  if (change.certificate === undefined) return kept;
  return { ...kept, [name]: await encryptPart(ws, change.certificate, [recipient]) };
}

/** The lists of the certificates that are handed out after the change. */
function certificateLists(
  head: Revision,
  change: StoreChange,
  { before, keys, added, nowMs }: { before: Bundle; keys: Bundle; added: readonly string[]; nowMs: number },
): Pick<Revision, 'issued' | 'unlisted'> {
  const unrevoked = head.issued.filter(({ name }) => !change.revoked?.includes(name));
  const issued = stillValid([...unrevoked, ...added.map(describeIssued)], keys, nowMs);

  const hasDroppedRoot = rootsIn(before).some((root) => !rootsIn(keys).includes(root));
  const unrecorded = head.unlisted.filter(({ name }) => !change.recorded?.includes(name));
  return { issued, unlisted: hasDroppedRoot ? [] : withLeavers(unrecorded, change.removal?.certificates) };
}

/** What the folder and the store agree on after an upload. A part in which the store has prevailed stays as it was. */
function agreedAfter(cached: StoreFile, own: Location, uploaded: Location): StoreFile['synced'] {
  const mine = locationDigests(own);
  const stored = locationDigests(uploaded);
  return {
    keys: cached.synced.keys,
    location: mine.location,
    managers: mine.managers === stored.managers ? mine.managers : cached.synced.managers,
    restore: mine.restore === stored.restore ? mine.restore : cached.synced.restore,
  };
}

/** False if another writer came first. */
async function tryAppending(
  ws: WorkspaceView,
  store: StoreClient,
  cached: StoreFile,
  change: StoreChange,
): Promise<boolean> {
  // The facts are read first. A key that they name is then in the store, unless that was rolled back.
  const own = folderLocation(ws);
  const head = await readNewestOf(store, cached);
  const hasTheseKeys = head.keyRevision === cached.keyRevision;
  if (changesKeys(change) && !hasTheseKeys) throw changedMeanwhile(cached.to);

  const member = await ownMember(ws, head.members);
  if (member.role !== 'operator') throw new BeltError('forbidden', `Member ${member.name} can only read the store`);

  const before = await decryptPart(head.keys, member);
  const stored = decodeLocation(await decryptPart(head.location, member));
  await requireCurrent(ws, { to: cached.to, keys: before, members: head.members, stored }, own, change);

  const nowMs = ws.ports.now();
  const isMerged = cached.isMerged && head.hash === cached.hash;
  const merged = isMerged ? own : mergeLocations({ own, stored, base: cached.synced, nowMs });
  const { members = head.members, removal = head.removal } = change;
  const facts = change.members && { [STORE_FACT]: { to: storeIn(merged.facts)?.to ?? cached.to, members } };
  const location = withFacts(ws, merged, facts ?? {}, member);

  const keys = withChanges(before, change);
  const readers = before.get('ca.crt') === keys.get('ca.crt') ? keptBundles(head, head.readers, change) : {};
  const { parts, certificates } = await encryptDraft(ws, { members, keys, location, readers });
  const added = [...certificates, change.certificate?.get('operator.crt') ?? []].flat();

  const signingKey = keys.get(SIGNING_KEY) ?? '';
  const header = {
    keyRevision: head.keyRevision + Number(changesKeys(change)),
    signer: signerOf(signingKey),
    members,
    removal,
    ...certificateLists(head, change, { before, keys, added, nowMs }),
    unclosed: head.unclosed.filter((former) => !change.closed?.includes(former)),
  };
  const operators = await operatorBundles(ws, head, change, member);
  const next = { ...head, ...header, ...parts, operators, vouchers: change.resigns ? {} : head.vouchers };
  const anchor = await store.append(head, { ...next, vouchers: withVoucher(next, member) }, signingKey);
  if (anchor === null) return false;

  const { files } = ws.cluster();
  noteUnrecorded(files, certificates);
  if (change.resigns) replaceInFolder(files.folder, SIGNING_KEY, signingKey);

  // The next command must still read what other members have stored in between.
  const synced = { ...agreedAfter(cached, own, merged), ...(hasTheseKeys && { keys: keysDigest(keys) }) };
  writeStoreFile(files, { ...cached, ...(hasTheseKeys && header), ...anchor, isMerged, synced });
  if (facts !== undefined) noteFacts(ws, facts);
  return true;
}

/** Appends a revision. Does nothing for a folder without a store. */
export async function changeStore(ws: WorkspaceView, change: StoreChange, waitMs: number): Promise<void> {
  const { files } = ws.cluster();
  if (readStoreFile(files) !== null && changesKeys(change)) await askManagers(ws);

  await oneAtATime(ws, async () => {
    const cached = readStoreFile(files);
    if (cached === null) return;

    await withStore(ws, cached.to, waitMs, async (store) => {
      while (!(await tryAppending(ws, store, cached, change))) ws.signal.throwIfAborted();
    });
  });
}

export async function saveKeys(ws: WorkspaceView, keys: KeyChanges): Promise<void> {
  const failure = await changeStore(ws, { keys }, STORE_WAIT_MS.required).catch(failureIn);
  if (failure === undefined) return;

  ws.signal.throwIfAborted();
  throw new BeltError('refused', `No key was changed, because belt failed to write the store: ${failure.message}`, {
    cause: failure,
    hint: writeHint(failure),
  });
}

/** Returns why the upload failed, or undefined. A reader's folder only changes by what the managers report. */
export async function uploadLocation(ws: WorkspaceView): Promise<BeltError | undefined> {
  const { files } = ws.cluster();
  const cached = readStoreFile(files);
  if (cached === null || ws.choice.dryRun === true || readBundle(files.folder, [SIGNING_KEY]).size === 0) return;
  if (locationDigests(folderLocation(ws)).location === cached.synced.location) return;

  return (await changeStore(ws, {}, STORE_WAIT_MS.optional).catch(failureIn)) ?? undefined;
}
