/**
 * Reads and appends the revisions of one cluster. A file is never replaced, so two writers cannot both succeed.
 *
 * The names in `revisions/` and `lease/` count down, so the first name of a listing is the newest. belt 0.9 counted up, in
 * the folder above. The first revision of the present format takes the next name there too, which that release refuses.
 */
import { statSync } from 'node:fs';

import { untilAborted, within } from '../../concurrency/clock.ts';
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { type FileStore, isNotFound, readWhole } from '../../files/file-store.ts';
import { NOT_IMPLEMENTED } from '../../files/object-store-replies.ts';
import { allKeys, type Members } from '../../planning/members/members.ts';
import type { StoreFile } from '../../state/store-file.ts';
import { recipientsOf } from '../../swarm/recovery/backup-keys.ts';
import { SILENT } from '../../workspace/listener.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { filesAt, isStoreUrl } from '../backup-store/store-access.ts';
import { type Bundle, packBundle, unpackBundle } from '../keys/bundle.ts';
import { personalIdentities } from '../keys/own-identity.ts';
import { decodeRevision, encodeRevision, type Head, hashOf, type MemberKey, type Revision } from './revision.ts';

const REVISION_BYTES_MAX = 8_000_000;
const LEASE_BYTES_MAX = 4_096;
const RETRY_MS = 2_000;

/** How long a command waits for the store, ms. It waits less if it can continue without. */
export const STORE_WAIT_MS = { optional: 5_000, required: 30_000 } as const;

const NAME = /^\d{10}\.json$/;
const HIGHEST = 9_999_999_999;

const ascending = (number: number): string => `${String(number).padStart(10, '0')}.json`;
const descending = (folder: string, number: number): string => `${folder}/${ascending(HIGHEST - number)}`;

/** The revision that a folder has seen last. */
type Anchor = Pick<StoreFile, 'revision' | 'hash'>;

export class StoreClient {
  readonly #files: FileStore;
  readonly #cluster: string;

  constructor(files: FileStore, cluster: string) {
    this.#files = files;
    this.#cluster = cluster;
  }

  /** Zero for an empty folder. */
  async #newestIn(folder: string): Promise<number> {
    const name = await this.#files.first(folder, NAME);
    return name === null ? 0 : HIGHEST - Number.parseInt(name, 10);
  }

  async #newestAscending(): Promise<number> {
    const names = (await this.#files.list('')).map(({ name }) => name).filter((name) => NAME.test(name));
    return names.reduce((highest, name) => Math.max(highest, Number.parseInt(name, 10)), 0);
  }

  async #read(file: string, revision: number): Promise<Head & { readonly path: string }> {
    const path = `${this.#files.location}/${file}`;
    const text = String(await readWhole(this.#files, file, REVISION_BYTES_MAX));
    return { ...decodeRevision(text, path, { cluster: this.#cluster, revision }), path };
  }

  /** Null for an empty store. Throws `state_damaged` and `state_newer`. */
  async newest(): Promise<(Head & { readonly path: string }) | null> {
    const revision = await this.#newestIn('revisions');
    if (revision > 0) return this.#read(descending('revisions', revision), revision);

    const earlier = await this.#newestAscending();
    return earlier === 0 ? null : this.#read(ascending(earlier), earlier);
  }

  async #hashOf(revision: number): Promise<string | null> {
    for (const file of [descending('revisions', revision), ascending(revision)]) {
      const bytes = await readWhole(this.#files, file, REVISION_BYTES_MAX).catch(failureIn);
      if (!isBeltError(bytes)) return hashOf(bytes);
      if (!isNotFound(bytes)) throw bytes;
    }
    return null;
  }

  /** Whether `head` continues the revision that a folder has seen. If not, the store was rolled back since. */
  async descends(head: Head, seen: Anchor & Pick<StoreFile, 'keyRevision'>): Promise<boolean> {
    if (head.revision < seen.revision) return false;
    // A folder of belt 0.9 only has the counters.
    if (seen.hash === null) return head.keyRevision >= seen.keyRevision;

    if (head.revision === seen.revision) return head.hash === seen.hash;
    if (head.revision === seen.revision + 1 && head.previous !== null) return head.previous === seen.hash;
    // Writers only append, so the same file under that number is an ancestor of the newest one.
    return (await this.#hashOf(seen.revision)) === seen.hash;
  }

  /** Adds the revision after `head`. Returns null if another writer has done so first. */
  async append(
    head: Head | null,
    content: Omit<Revision, 'revision' | 'previous'>,
    key: string,
  ): Promise<Anchor | null> {
    const revision = (head?.revision ?? 0) + 1;
    const bytes = encodeRevision({ ...content, revision, previous: head?.hash ?? null }, key);
    if (bytes.length > REVISION_BYTES_MAX)
      throw new BeltError(
        'refused',
        `The store's next revision would have ${bytes.length} bytes, and the limit is 8 MB`,
      );

    const isFirstOfFormat = head === null || head.format === 1;
    if (isFirstOfFormat && !(await this.#files.create(ascending(revision), bytes))) return null;

    const isCreated = await this.#files.create(descending('revisions', revision), bytes);
    return isCreated ? { revision, hash: hashOf(bytes) } : null;
  }

  /** The lease's newest record. Its text is null if nobody has taken the lease yet. */
  async readLease(): Promise<{ readonly revision: number; readonly text: string | null }> {
    const revision = await this.#newestIn('lease');
    if (revision === 0) return { revision, text: null };
    return { revision, text: String(await readWhole(this.#files, descending('lease', revision), LEASE_BYTES_MAX)) };
  }

  /** False if another writer has taken the number. */
  appendLease(revision: number, text: string): Promise<boolean> {
    return this.#files.create(descending('lease', revision), Buffer.from(text));
  }

  /** Some S3 servers ignore or reject the condition of a write. Throws `refused` for those. */
  async requireExclusiveWrites(): Promise<void> {
    const unsuitable = (verb: string): BeltError =>
      new BeltError('refused', `${this.#files.location} ${verb} If-None-Match, so two writers could lose a key`, {
        hint: 'Use a service that supports conditional writes, or a directory. This one can still hold backups.',
      });

    const name = `test-${crypto.randomUUID()}`;
    await this.#files.create(name, Buffer.from(name)).catch((error: unknown) => {
      throw isBeltError(error) && error.reason === NOT_IMPLEMENTED ? unsuitable('does not support') : error;
    });
    const isReplaced = await this.#files.create(name, Buffer.from('replaced'));
    await this.#files.remove(name);
    if (isReplaced) throw unsuitable('ignores');
  }
}

/** Throws `config` if a file is in the place of the store's directory. */
export function refuseFile(to: string): void {
  if (isStoreUrl(to) || (statSync(to, { throwIfNoEntry: false })?.isDirectory() ?? true)) return;
  throw new BeltError('config', `The store ${to} is a file`, {
    hint: 'Set store to a directory, or to s3://BUCKET/PREFIX.',
  });
}

/** The store of the workspace's cluster. Its requests end with the workspace's signal. */
export async function openStore(ws: WorkspaceView, to: string): Promise<StoreClient> {
  refuseFile(to);
  // An unmounted disk would look like an empty store.
  if (!isStoreUrl(to) && statSync(to, { throwIfNoEntry: false }) === undefined)
    throw new BeltError('failed', `The store's directory ${to} does not exist`, {
      hint: 'Check that its disk is mounted. Create the directory only if the cluster has no store yet.',
    });

  const listener = { ...ws.listener, tell: SILENT.tell };
  const root = await filesAt(ws.with({}, { listener }), to, { retryMs: RETRY_MS });
  return new StoreClient(root.within(`belt-store/${ws.clusterName}`), ws.clusterName);
}

/** Throws `timeout` unless `act` ends within `waitMs`. */
export async function withinWait<T>(
  ws: WorkspaceView,
  to: string,
  waitMs: number,
  act: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const signal = within(waitMs, ws.signal);
  try {
    return await untilAborted(act(signal), signal);
  } catch (error) {
    if (!signal.aborted || ws.signal.aborted) throw error;
    throw new BeltError('timeout', `The store ${to} did not respond within ${waitMs / 1000}s`, {
      hint: { rerun: true },
    });
  }
}

/** Runs `act` on the store of the workspace's cluster. Throws `timeout` after `waitMs`, and as the store does. */
export function withStore<T>(
  ws: WorkspaceView,
  to: string,
  waitMs: number,
  act: (store: StoreClient) => Promise<T>,
): Promise<T> {
  return withinWait(ws, to, waitMs, async (signal) => act(await openStore(ws.with({}, { signal }), to)));
}

export interface OwnMember extends MemberKey {
  readonly name: string;
  readonly role: Members[string]['role'];
}

/** The member whose key this user has. Throws `forbidden` if there is none. */
export async function ownMember(ws: WorkspaceView, members: Members): Promise<OwnMember> {
  const identities = await personalIdentities(ws);
  const recipients = await recipientsOf(identities);
  const at = recipients.findIndex((recipient) => allKeys(members).includes(recipient));

  for (const [name, { key, role }] of Object.entries(members))
    if (key === recipients[at]) return { name, role, recipient: key, secret: identities.keys[at] ?? '' };

  throw new BeltError(
    'forbidden',
    `Your key ${recipients[0]} (from ${identities.file}) is not a member of cluster ${ws.clusterName}`,
    { hint: 'Set BELT_IDENTITY to the secret key of a member, or ask a member to add this key and run belt apply.' },
  );
}

export async function encryptPart(ws: WorkspaceView, bundle: Bundle, recipients: readonly string[]): Promise<string> {
  return Buffer.from(await packBundle(bundle, recipients, ws.ports.now())).toString('base64');
}

export const decryptPart = (part: string, { secret }: MemberKey): Promise<Bundle> =>
  unpackBundle(Buffer.from(part, 'base64'), { file: 'your identity', keys: [secret] }, "the store's bundle");
