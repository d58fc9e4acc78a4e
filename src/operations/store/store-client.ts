/** Reads and appends the revisions of one cluster. A revision is never replaced, so two writers cannot both succeed. */
import { existsSync } from 'node:fs';

import { untilAborted, within } from '../../concurrency/clock.ts';
import { BeltError } from '../../errors.ts';
import { type FileStore, readWhole } from '../../files/file-store.ts';
import { allKeys, type Members } from '../../planning/members/members.ts';
import { recipientsOf } from '../../swarm/recovery/backup-keys.ts';
import { SILENT } from '../../workspace/listener.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { filesAt, isStoreUrl } from '../backup-store/store-access.ts';
import { type Bundle, packBundle, unpackBundle } from '../keys/bundle.ts';
import { personalIdentities } from '../keys/own-identity.ts';
import { decodeRevision, encodeRevision, type MemberKey, type Revision } from './revision.ts';

const REVISION_BYTES_MAX = 64 << 20;
const RETRY_MS = 2_000;

/** How long a command waits for the store, ms. It waits less if it can continue without. */
export const STORE_WAIT_MS = { optional: 5_000, required: 30_000 } as const;

const fileOf = (revision: number): string => `${String(revision).padStart(10, '0')}.json`;

export class StoreClient {
  readonly #files: FileStore;
  readonly #cluster: string;

  constructor(files: FileStore, cluster: string) {
    this.#files = files;
    this.#cluster = cluster;
  }

  /** Zero for an empty store. */
  async newestNumber(): Promise<number> {
    const numbers = (await this.#files.list('')).map(({ name }) => Number(/^(\d{10})\.json$/.exec(name)?.[1] ?? 0));
    return numbers.reduce((highest, number) => Math.max(highest, number), 0);
  }

  pathOf(revision: number): string {
    return `${this.#files.location}/${fileOf(revision)}`;
  }

  /** Null for an empty store. Throws `state_damaged` and `state_newer`. */
  async newest(): Promise<Revision | null> {
    const revision = await this.newestNumber();
    if (revision === 0) return null;

    const text = String(await readWhole(this.#files, fileOf(revision), REVISION_BYTES_MAX));
    return decodeRevision(text, this.pathOf(revision), { cluster: this.#cluster, revision });
  }

  /** False if another writer has taken the number. */
  append(revision: Revision, signingKey: string): Promise<boolean> {
    return this.#files.create(fileOf(revision.revision), encodeRevision(revision, signingKey));
  }

  /** Some S3 servers ignore the condition of a write. Throws `refused` for those. */
  async requireExclusiveWrites(): Promise<void> {
    const name = `test-${crypto.randomUUID()}`;
    await this.#files.create(name, Buffer.from(name));
    const isReplaced = await this.#files.create(name, Buffer.from('replaced'));
    await this.#files.remove(name);
    if (isReplaced)
      throw new BeltError('refused', `${this.#files.location} ignores If-None-Match, so two writers could lose a key`, {
        hint: 'Use a store that supports conditional writes, or a directory.',
      });
  }
}

/** Runs `act` on the store of the workspace's cluster. Throws `timeout` after `waitMs`, and as the store does. */
export async function withStore<T>(
  ws: WorkspaceView,
  to: string,
  waitMs: number,
  act: (store: StoreClient) => Promise<T>,
): Promise<T> {
  // An unmounted disk would look like an empty store.
  if (!isStoreUrl(to) && !existsSync(to))
    throw new BeltError('failed', `The store's directory ${to} does not exist`, {
      hint: 'Check that its disk is mounted. Create the directory only if the cluster has no store yet.',
    });

  const signal = within(waitMs, ws.signal);
  const listener = { ...ws.listener, tell: SILENT.tell };
  const run = async (): Promise<T> => {
    const root = await filesAt(ws.with({}, { signal, listener }), to, { retryMs: RETRY_MS });
    return act(new StoreClient(root.within(`belt-store/${ws.clusterName}`), ws.clusterName));
  };
  try {
    return await untilAborted(run(), signal);
  } catch (error) {
    if (!signal.aborted || ws.signal.aborted) throw error;
    throw new BeltError('timeout', `The store ${to} did not respond within ${waitMs / 1000}s`, {
      hint: { rerun: true },
    });
  }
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
