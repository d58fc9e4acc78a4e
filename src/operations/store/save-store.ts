/** Every write to a cluster's store. Each builds on the newest revision, and starts over if another writer came first. */
import { hash } from 'node:crypto';
import { rmSync } from 'node:fs';
import path from 'node:path';
import pLimit from 'p-limit';

import { loadAuthority, signKey } from '../../certs/authority.ts';
import { newKey } from '../../certs/csr.ts';
import { splitPem } from '../../certs/identity.ts';
import { AUTHORITY_LIFETIME_MS } from '../../certs/profiles.ts';
import { BeltError, cmd, failureIn } from '../../errors.ts';
import { allKeys, certificateName, type Members, operatorKeys } from '../../planning/members/members.ts';
import type { Removal } from '../../schemas/key-store.ts';
import { readStoreFile, type StoreFile, writeStoreFile } from '../../state/store-file.ts';
import { CA_PASSPHRASE } from '../../workspace/new-cluster.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { KeyChanges } from '../../workspace/key-store-port.ts';
import { noteUnrecorded } from '../certs/unrecorded.ts';
import { type Bundle, KEY_FILES, readBundle, replaceInFolder } from '../keys/bundle.ts';
import {
  decodeLocation,
  encodeLocation,
  folderLocation,
  type Location,
  locationDigests,
  mergeLocations,
  storedPart,
} from './location.ts';
import { describeIssued, rootsIn, stillValid, withLeavers } from './issued.ts';
import { newSigningKey, type Revision, signerOf, withVoucher } from './revision.ts';
import {
  decryptPart,
  encryptPart,
  type OwnMember,
  ownMember,
  STORE_WAIT_MS,
  type StoreClient,
  withStore,
} from './store-client.ts';

const SIGNING_KEY = 'store.key';

/** A command also uploads in the background, and its writes share `store.json`. */
export const oneAtATime = pLimit(1);

export const keysDigest = (keys: Bundle): string =>
  hash('sha256', JSON.stringify(KEY_FILES.map((name) => keys.get(name) ?? null)));

export const publicKeysDigest = (keys: Bundle): string =>
  hash('sha256', JSON.stringify([keys.get('ca.crt')?.trim(), keys.get('ssh_key.pub')?.trim()]));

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
  readonly isRemoved?: boolean;
  readonly movedTo?: string;
}

const changesKeys = ({ keys, members, removal, recorded }: StoreChange): boolean =>
  [keys, members, removal, recorded].some((part) => part !== undefined);

/** A pipeline's reader must work however long no operator runs a command, so the certificate lasts as long as its CA. */
function issueReader(ws: WorkspaceView, keys: Bundle, name: string): Bundle {
  const roots = keys.get('ca.crt') ?? '';
  const [root = ''] = splitPem(roots);
  const authority = loadAuthority(root, keys.get('ca.key') ?? '', ws.ports.env[CA_PASSPHRASE] || undefined);
  const { pem, publicKey } = newKey();

  const role = 'reader';
  const identity = { cluster: authority.cluster, role, name: certificateName(name, { role }) } as const;
  const options = { nowMs: ws.ports.now(), lifetimeMs: AUTHORITY_LIFETIME_MS };
  const { certificate } = signKey(authority, publicKey, identity, options);
  return new Map(Object.entries({ 'ca.crt': roots, 'operator.key': pem, 'operator.crt': certificate }));
}

interface Draft {
  readonly members: Members;
  readonly keys: Bundle;
  readonly location: Location;
  /** The readers' bundles that stay valid. */
  readonly readers: Revision['readers'];
}

type Parts = Pick<Revision, 'keys' | 'location' | 'readers' | 'publicKeys'>;

/** Encrypts the draft, with a new certificate for each reader who has none. */
async function encryptDraft(ws: WorkspaceView, draft: Draft): Promise<{ parts: Parts; certificates: string[] }> {
  const { members, keys, location } = draft;
  const readers = { ...draft.readers };
  const certificates: string[] = [];

  for (const [name, { key, role }] of Object.entries(members)) {
    if (role !== 'reader' || readers[name] !== undefined) continue;
    const bundle = issueReader(ws, keys, name);
    readers[name] = await encryptPart(ws, bundle, [key]);
    certificates.push(bundle.get('operator.crt') ?? '');
  }

  const parts = {
    keys: await encryptPart(ws, keys, operatorKeys(members)),
    location: await encryptPart(ws, encodeLocation(storedPart(location)), allKeys(members)),
    readers,
    publicKeys: publicKeysDigest(keys),
  };
  return { parts, certificates };
}

function withChanges(keys: Bundle, { keys: changes = {}, resigns }: StoreChange): Bundle {
  const changed = new Map(keys);
  for (const [file, text] of Object.entries(changes)) {
    if (text === null) changed.delete(path.basename(file));
    else changed.set(path.basename(file), text);
  }
  if (resigns) changed.set(SIGNING_KEY, newSigningKey());
  return changed;
}

/** Whether the store lacks a revision that the folder has had. */
export const isBehind = (head: Revision | null, cached: StoreFile): boolean =>
  head === null || head.revision < cached.revision || head.keyRevision < cached.keyRevision;

export const rolledBack = ({ to, revision }: StoreFile): BeltError =>
  new BeltError('refused', `The store ${to} has lost revision ${revision}, which this folder has`, {
    hint: { commands: [cmd`belt apply`], text: 'That writes the store again from this folder.' },
  });

export const movedError = (from: string, to: string): BeltError =>
  new BeltError(
    'failed',
    to === 'off' ? `The store ${from} is no longer used` : `The store has moved from ${from} to ${to}`,
    {
      hint: 'Get the current cluster file.',
    },
  );

const changedMeanwhile = ({ to }: StoreFile): BeltError =>
  new BeltError('refused', `Another member has changed the keys in ${to} since this command began`, {
    hint: { rerun: true },
  });

/** The newest revision of the folder's own store. Throws unless that is open, and has the signing key that the folder trusts. */
export async function readNewestOf(store: StoreClient, cached: StoreFile): Promise<Revision> {
  const head = await store.newest();
  if (head === null || isBehind(head, cached)) throw rolledBack(cached);
  if (head.movedTo !== null) throw movedError(cached.to, head.movedTo);
  if (head.signer !== cached.signer || head.isRemoved) throw changedMeanwhile(cached);
  return head;
}

/** The newest revision, if this folder may build on it. */
async function readBase(store: StoreClient, cached: StoreFile, change: StoreChange): Promise<Revision> {
  const head = await readNewestOf(store, cached);
  if (changesKeys(change) && head.keyRevision > cached.keyRevision) throw changedMeanwhile(cached);
  return head;
}

/** What to upload: the folder's view, with whatever other members have stored since the folder read the store. */
async function mergedLocation(
  own: Location,
  head: Revision,
  cached: StoreFile,
  member: OwnMember,
  nowMs: number,
): Promise<Location> {
  if (head.revision === cached.revision) return own;

  const stored = decodeLocation(await decryptPart(head.location, member));
  const hasNews = locationDigests(own).managers !== cached.synced.managers;
  return hasNews ? mergeLocations(own, stored, nowMs) : mergeLocations(stored, own, nowMs);
}

function keptReaders(head: Revision, { members = head.members, revoked = [] }: StoreChange): Revision['readers'] {
  const isKept = (name: string): boolean =>
    members[name]?.role === 'reader' &&
    members[name].key === head.members[name]?.key &&
    !revoked.includes(certificateName(name, members[name]));
  return Object.fromEntries(Object.entries(head.readers).filter(([name]) => isKept(name)));
}

/** False if another writer came first. */
async function tryAppending(
  ws: WorkspaceView,
  store: StoreClient,
  cached: StoreFile,
  change: StoreChange,
): Promise<boolean> {
  const head = await readBase(store, cached, change);
  const member = await ownMember(ws, head.members);
  if (member.role !== 'operator') throw new BeltError('forbidden', `Member ${member.name} can only read the store`);

  const { members = head.members, removal = head.removal, isRemoved = false, movedTo = null } = change;
  const before = await decryptPart(head.keys, member);
  const keys = withChanges(before, change);
  const own = folderLocation(ws);
  const location = await mergedLocation(own, head, cached, member, ws.ports.now());
  const readers = before.get('ca.crt') === keys.get('ca.crt') ? keptReaders(head, change) : {};
  const { parts, certificates } = await encryptDraft(ws, { members, keys, location, readers });

  const unrevoked = head.issued.filter(({ name }) => !change.revoked?.includes(name));
  const unrecorded = head.unlisted.filter(({ name }) => !change.recorded?.includes(name));
  const hasDroppedRoot = rootsIn(before).some((root) => !rootsIn(keys).includes(root));

  const signingKey = keys.get(SIGNING_KEY) ?? '';
  const header = {
    revision: head.revision + 1,
    keyRevision: head.keyRevision + Number(changesKeys(change)),
    signer: signerOf(signingKey),
    members,
    removal,
    issued: stillValid([...unrevoked, ...certificates.map(describeIssued)], keys, ws.ports.now()),
    unlisted: hasDroppedRoot ? [] : withLeavers(unrecorded, removal?.certificates),
  };
  const next = { ...head, ...header, ...parts, isRemoved, movedTo, vouchers: change.resigns ? {} : head.vouchers };
  if (!(await store.append({ ...next, vouchers: withVoucher(next, member) }, signingKey))) return false;
  if (movedTo !== null) return true;

  const { files } = ws.cluster();
  noteUnrecorded(files, certificates);
  if (change.resigns) replaceInFolder(files.folder, SIGNING_KEY, signingKey);

  // The next command must still read what other members have stored in between.
  const revision = head.revision === cached.revision ? next.revision : cached.revision;
  const hasTheseKeys = head.keyRevision === cached.keyRevision;
  const synced = { ...locationDigests(own), keys: hasTheseKeys ? keysDigest(keys) : cached.synced.keys };
  writeStoreFile(files, { ...cached, ...(hasTheseKeys && header), revision, synced });
  return true;
}

/** Appends a revision. Does nothing for a folder without a store. */
export function changeStore(ws: WorkspaceView, change: StoreChange, waitMs: number): Promise<void> {
  return oneAtATime(async () => {
    const cached = readStoreFile(ws.cluster().files);
    if (cached === null) return;

    await withStore(ws, cached.to, waitMs, async (store) => {
      while (!(await tryAppending(ws, store, cached, change))) ws.signal.throwIfAborted();
    });
    if (change.isRemoved) rmSync(ws.cluster().files.storeCache);
  });
}

export async function saveKeys(ws: WorkspaceView, keys: KeyChanges): Promise<void> {
  const failure = await changeStore(ws, { keys }, STORE_WAIT_MS.required).catch(failureIn);
  if (failure === undefined) return;

  ws.signal.throwIfAborted();
  throw new BeltError('refused', `A key only changes after the store has the new one. ${failure.message}`, {
    cause: failure,
    hint: failure.hint ?? { rerun: true },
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

export async function updateStore(ws: WorkspaceView): Promise<void> {
  const failure = await uploadLocation(ws);
  if (failure === undefined || ws.signal.aborted) return;

  ws.tell(
    'store_problem',
    `Failed to update the store: ${failure.message}. The next command of a member that reaches both the store and the managers updates it.`,
  );
}

/** Marks the cluster as removed, so that other folders stop using it. The cluster is gone, so a failure only warns. */
export async function closeStore(ws: WorkspaceView): Promise<void> {
  const failure = await changeStore(ws, { isRemoved: true }, STORE_WAIT_MS.required).catch(failureIn);
  if (failure !== undefined)
    ws.tell('store_problem', `Failed to mark the cluster as removed in its store: ${failure.message}`);
}

/** Keeps old checkouts from using the keys in a former store. That store may be gone, so a failure only warns. */
export async function markMoved(ws: WorkspaceView, former: StoreFile, movedTo: string): Promise<void> {
  const mark = async (store: StoreClient): Promise<void> => {
    while (!(await tryAppending(ws, store, former, { movedTo }))) ws.signal.throwIfAborted();
  };
  const failure = await oneAtATime(() => withStore(ws, former.to, STORE_WAIT_MS.optional, mark)).catch(failureIn);
  if (failure !== undefined) ws.tell('store_problem', `Failed to mark the former store as unused: ${failure.message}`);
}

export type Team = Pick<Revision, 'members' | 'removal' | 'issued' | 'unlisted'>;

/** Writes the folder's keys into a store that is empty, has lost revisions, or only has a removed cluster. */
export function fillStore(ws: WorkspaceView, to: string, team: Team): Promise<void> {
  const { members, removal } = team;
  const fill = async (store: StoreClient): Promise<void> => {
    const { files, tag } = ws.cluster();
    const cached = readStoreFile(files);
    const member = await ownMember(ws, members);
    const head = await store.newest();
    const isTaken = (): BeltError =>
      new BeltError('refused', `The store ${to} already has a cluster ${tag.cluster}`, {
        hint: `Rerun the command if another member has just created it. To replace it, delete belt-store/${tag.cluster} there.`,
      });

    const isUnused = head === null || head.isRemoved || head.movedTo !== null;
    const isFree = isUnused || (cached?.to === to && isBehind(head, cached));
    if (!isFree) throw isTaken();
    await store.requireExclusiveWrites();

    const keys = withChanges(readBundle(files.folder, KEY_FILES), { resigns: true });
    const location = folderLocation(ws);
    const { parts, certificates } = await encryptDraft(ws, { members, keys, location, readers: {} });

    const signingKey = keys.get(SIGNING_KEY) ?? '';
    const header = {
      revision: Math.max(head?.revision ?? 0, cached?.revision ?? 0) + 1,
      keyRevision: Math.max(head?.keyRevision ?? 0, cached?.keyRevision ?? 0) + 1,
      signer: signerOf(signingKey),
      members,
      removal,
      issued: stillValid([...team.issued, ...certificates.map(describeIssued)], keys, ws.ports.now()),
      unlisted: withLeavers(team.unlisted, removal?.certificates),
    };
    const first = { ...tag, ...header, ...parts, isRemoved: false, movedTo: null, vouchers: {} };
    if (!(await store.append({ ...first, vouchers: withVoucher(first, member) }, signingKey))) throw isTaken();

    noteUnrecorded(files, certificates);
    replaceInFolder(files.folder, SIGNING_KEY, signingKey);
    writeStoreFile(files, { to, ...header, synced: { ...locationDigests(location), keys: keysDigest(keys) } });
  };
  return oneAtATime(() => withStore(ws, to, STORE_WAIT_MS.required, fill));
}
