/** Writes a store from a folder: for the first time, in another place, or after a rollback. */
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { newestFacts } from '../../planning/facts/fact.ts';
import { clusterExists, clusterFiles } from '../../state/cluster.ts';
import { readStoreFile, writeStoreFile } from '../../state/store-file.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { noteFacts } from '../../workspace/facts/publish.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { STORE_FACT } from '../../workspace/write-keys.ts';
import { noteUnrecorded } from '../certs/unrecorded.ts';
import { KEY_FILES, readBundle, replaceInFolder } from '../keys/bundle.ts';
import { encryptDraft, keysDigest, SIGNING_KEY, withFacts } from './draft.ts';
import { describeIssued, stillValid, withLeavers } from './issued.ts';
import { decodeLocation, folderLocation, locationDigests } from './location.ts';
import { findOutdated, type Outdated, otherStore } from './outdated.ts';
import { type Head, newSigningKey, type Revision, signerOf, withVoucher } from './revision.ts';
import { oneAtATime } from './save-store.ts';
import { decryptPart, ownMember, STORE_WAIT_MS, type StoreClient, withStore } from './store-client.ts';

/** How the store that a cluster file names relates to the cluster. */
export interface Target {
  readonly state: 'current' | 'new' | 'rolled back' | 'moved';
  /** The store that the cluster has now, if that is another one. */
  readonly from: string | null;
  /** The newest revision of this cluster that a filling supersedes. */
  readonly replaced: Head | null;
  /** What the managers contradict in the folder's own keys and members. */
  readonly outdated: readonly Outdated[];
}

interface Found {
  readonly head: Head | null;
  /** Whether the folder has taken its keys from that revision or an earlier one. */
  readonly isOwn: boolean;
  /** The store that the managers name instead. */
  readonly named: string | null;
}

async function inspect(ws: WorkspaceView, to: string, store: StoreClient): Promise<Found> {
  const cached = readStoreFile(ws.cluster().files);
  const { facts } = readFactsCache(ws);
  const head = await store.newest();
  const isOwn = head !== null && cached?.to === to && (await store.descends(head, cached));
  if (!isOwn) return { head, isOwn, named: otherStore(ws, to, facts, {}) };

  const member = await ownMember(ws, head.members);
  const stored = decodeLocation(await decryptPart(head.location, member)).facts;
  return { head, isOwn, named: otherStore(ws, to, newestFacts(facts, stored), stored) };
}

/** An unreachable store is assumed to be as the folder knows it. */
export async function readTarget(ws: WorkspaceView, to: string): Promise<Target> {
  if (!clusterExists(ws.home, ws.clusterName)) return { state: 'new', from: null, replaced: null, outdated: [] };

  const { files, tag } = ws.cluster();
  const cached = readStoreFile(files);
  const { facts } = readFactsCache(ws);
  const keys = readBundle(files.folder, KEY_FILES);
  const outdated = cached === null ? [] : await findOutdated({ keys, members: cached.members }, facts);

  const read = await withStore(ws, to, STORE_WAIT_MS.optional, (store) => inspect(ws, to, store)).catch(failureIn);
  const isCached = cached?.to === to;
  const unseen = { head: null, isOwn: isCached, named: isCached ? null : otherStore(ws, to, facts, {}) };
  const { head, isOwn, named } = isBeltError(read) ? unseen : read;
  const replaced = head?.clusterId === tag.clusterId ? head : null;

  const successor = isOwn && head?.movedTo !== 'off' ? head?.movedTo : null;
  const from = named ?? successor ?? (isCached ? null : (cached?.to ?? null));
  if (from !== null) return { state: 'moved', from, replaced, outdated };

  // A folder that has failed to open this store must not replace it.
  if (!isCached) return { state: 'new', from, replaced: replaced?.isRemoved ? replaced : null, outdated };
  if (isOwn && outdated.length === 0) return { state: 'current', from, replaced: null, outdated };
  return { state: 'rolled back', from, replaced, outdated };
}

export type Team = Pick<Revision, 'members' | 'removal' | 'issued' | 'unlisted' | 'unclosed'>;

interface Filling {
  readonly to: string;
  /** As the cluster file has it. */
  readonly entry: string;
  readonly team: Team;
  readonly replaced: Head | null;
}

const isTaken = (to: string, cluster: string): BeltError =>
  new BeltError('refused', `The store ${to} already has a cluster ${cluster}`, {
    hint: `Rerun the command if another member has just created it. To replace it, delete belt-store/${cluster} there.`,
  });

async function fill(ws: WorkspaceView, store: StoreClient, { to, entry, team, replaced }: Filling): Promise<void> {
  const { tag } = ws.cluster();
  const { members, removal } = team;
  const member = await ownMember(ws, members);
  const head = await store.newest();

  const isFree = head === null || head.isRemoved || head.movedTo !== null || head.hash === replaced?.hash;
  if (!isFree) throw isTaken(to, tag.cluster);
  await store.requireExclusiveWrites();

  const files = clusterFiles(ws.home, ws.clusterName);
  const signingKey = newSigningKey();
  const keys = new Map([...readBundle(files.folder, KEY_FILES), [SIGNING_KEY, signingKey]]);
  const facts = { [STORE_FACT]: { to: entry, members } };
  const location = withFacts(ws, folderLocation(ws), facts, member);
  const { parts, certificates } = await encryptDraft(ws, { members, keys, location, readers: {} });

  const header = {
    ...team,
    keyRevision: (head?.keyRevision ?? 0) + 1,
    signer: signerOf(signingKey),
    issued: stillValid([...team.issued, ...certificates.map(describeIssued)], keys, ws.ports.now()),
    unlisted: withLeavers(team.unlisted, removal?.certificates),
  };
  const first = { ...tag, ...header, ...parts, isRemoved: false, movedTo: null, operators: {}, vouchers: {} };
  const anchor = await store.append(head, { ...first, vouchers: withVoucher(first, member) }, signingKey);
  if (anchor === null) throw isTaken(to, tag.cluster);

  noteUnrecorded(files, certificates);
  replaceInFolder(files.folder, SIGNING_KEY, signingKey);
  noteFacts(ws, facts);
  ws.unsaved.unusableStore = undefined;
  const synced = { ...locationDigests(folderLocation(ws)), keys: keysDigest(keys) };
  writeStoreFile(files, { to, ...header, ...anchor, isMerged: true, synced });
}

/** Writes the folder's keys into a store that is empty or closed, or whose newest revision is `replaced`. */
export function fillStore(ws: WorkspaceView, filling: Filling): Promise<void> {
  return oneAtATime(ws, () => withStore(ws, filling.to, STORE_WAIT_MS.required, (store) => fill(ws, store, filling)));
}
