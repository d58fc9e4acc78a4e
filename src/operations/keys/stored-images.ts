/** Checks the images in the cluster's store for keys. Earlier releases uploaded images without a check. */
import { createHash } from 'node:crypto';
import { text } from 'node:stream/consumers';

import { within } from '../../concurrency/clock.ts';
import type { KeyKind } from '../../input/secret-kinds.ts';
import {
  type FileFacts,
  findKeyFiles,
  type KeyFile,
  kindsToReplace,
  listPaths,
} from '../../planning/images/key-files.ts';
import { counted } from '../../range/counted.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { imageStores, readCatalog } from '../../swarm/images/catalog.ts';
import type { ImageStore } from '../../swarm/images/store-client.ts';
import { blobsOf, IMAGE_LIMITS, type StoredImage } from '../../swarm-agent/protocol/images.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { readOwnKeys } from './own-keys.ts';
import { scanBlob } from './scan-blob.ts';
import { scanOnce } from './scan-cache.ts';

/** A rollback or restore ends an outage, so its check must be short. */
const TIMEOUT_MS = { recovery: 5_000, doctor: 600_000 } as const;

const REMEDIES: Readonly<Record<KeyKind, { readonly what: string; readonly next: string }>> = {
  ssh: { what: 'the SSH key', next: 'belt ssh-key rotate' },
  ca: { what: 'the CA key', next: 'belt certs rotate' },
  operator: { what: "an operator's key", next: 'belt certs rotate' },
  backup: {
    what: 'the backup key',
    next: 'belt backup create --help # rename backup.key to backup.key.old, then use --new-key with a new destination',
  },
  settings: { what: 'cluster settings', next: 'belt cluster config # replace any credentials that config.yml has' },
  site: { what: "the key of your site's certificate", next: 'belt proxy config --help # revoke the certificate first' },
  logs: { what: 'the key of the stored logs', next: "belt log-store enable --help # replace the bucket's access key" },
  token: { what: 'a deploy token', next: 'belt stack token --help # revoke the token' },
  invitation: { what: 'an invitation', next: 'belt swarm invitations # revoke it if it is still open' },
};

interface Leak {
  readonly name: string;
  readonly found: readonly KeyFile[];
}

/** A damaged copy must fail, or the cache would record its digest as free of keys. */
async function* verified(store: ImageStore, digest: string, bytesMax: number): AsyncGenerator<Buffer> {
  const hash = createHash('sha256');
  let bytes = 0;
  for await (const chunk of store.stream(digest)) {
    bytes += chunk.length;
    if (bytes > bytesMax) break;
    hash.update(chunk);
    yield chunk;
  }
  if (`sha256:${hash.digest('hex')}` !== digest) throw new Error(`the copy on ${store.manager} is damaged`);
}

async function scanImage(swarm: Swarm, image: StoredImage, signal: AbortSignal): Promise<FileFacts[]> {
  let failure: unknown = new Error('no manager is reachable');
  signal.throwIfAborted();
  for (const store of await imageStores(swarm, signal)) {
    try {
      const facts: FileFacts[][] = [];
      for (const { digest, size } of blobsOf(await text(verified(store, image.digest, IMAGE_LIMITS.manifestBytes))))
        facts.push(await scanOnce('blob', digest, () => scanBlob(verified(store, digest, size), signal)));
      return facts.flat();
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/** Checks the newest image first, and reports the images that it could not check. */
async function findLeaks(
  ws: WorkspaceView,
  swarm: Swarm,
  images: readonly StoredImage[],
  timeoutMs: number,
  onFailure: () => void = () => undefined,
): Promise<Leak[]> {
  if (images.length === 0) return [];
  const signal = within(timeoutMs, ws.signal);
  const own = readOwnKeys(ws.home);
  const leaks: Leak[] = [];
  const failures: string[] = [];

  for (const image of images.toReversed()) {
    try {
      const found = findKeyFiles(await scanOnce('image', image.digest, () => scanImage(swarm, image, signal)), own);
      if (found.length > 0) leaks.push({ name: `${image.name}@${image.digest.slice(0, 19)}`, found });
    } catch (error) {
      ws.signal.throwIfAborted();
      failures.push(`${image.name}: ${signal.aborted ? 'timed out' : (error as Error).message}`);
    }
  }

  if (failures.length > 0) {
    onFailure();
    ws.tell(
      'keys_at_risk',
      `Failed to check ${counted(failures.length, 'stored image')} for cluster keys (${failures[0]}). To continue the check, run: belt doctor`,
    );
  }
  return leaks;
}

export function warnOfKeys(ws: WorkspaceView, name: string, found: readonly KeyFile[]): void {
  if (found.length === 0) return;
  ws.tell(
    'keys_at_risk',
    `Stored image ${name} contains cluster keys: ${listPaths(found)}. Rebuild it. To see what to rotate, run: belt doctor`,
  );
}

/** The check of a rollback or restore, which only warns. */
export async function warnOfStoredKeys(ws: WorkspaceView, swarm: Swarm, images: readonly StoredImage[]): Promise<void> {
  for (const { name, found } of await findLeaks(ws, swarm, images, TIMEOUT_MS.recovery)) warnOfKeys(ws, name, found);
}

export interface ExposedKey {
  readonly kind: KeyKind;
  readonly name: string;
  readonly message: string;
  readonly next: string;
}

/** The findings of `belt doctor`: one for each kind of key that must be replaced. */
export async function findExposedKeys(ws: WorkspaceView, swarm: Swarm, onFailure: () => void): Promise<ExposedKey[]> {
  const leaks = await findLeaks(ws, swarm, await readCatalog(swarm), TIMEOUT_MS.doctor, onFailure);
  const own = readOwnKeys(ws.home);

  const exposed = leaks.flatMap(({ name, found }) => {
    const kinds = kindsToReplace(found, own, ws.clusterName);
    // Not a finding, because releases keep such an image long after a rotation, and `--strict` would fail until then.
    if (kinds.length === 0)
      ws.tell(
        'keys_at_risk',
        `Stored image ${name} contains keys that this cluster does not use now: ${listPaths(found)}. If they belong to another cluster, rotate them there.`,
      );
    return found.filter(({ kind }) => kinds.includes(kind)).map((file) => ({ ...file, name }));
  });

  return [...Map.groupBy(exposed, ({ kind }) => kind)].map(([kind, files]) => {
    const { what, next } = REMEDIES[kind];
    const [name = '', ...older] = new Set(files.map((file) => file.name));
    const others = new Set(
      files.flatMap(({ cluster }) => (cluster === null || cluster === ws.clusterName ? [] : cluster)),
    );
    const sentences = [`Stored image ${name} contains ${what}: ${listPaths(files)}.`];
    if (older.length > 0) sentences.push(`The same applies to ${counted(older.length, 'older image')}.`);
    if (others.size > 0) sentences.push(`Replace that key in cluster ${[...others].join(', ')} too.`);
    if (kind !== 'backup' && exposed.some((file) => file.kind === 'backup'))
      sentences.push('Replace the backup key before this one, or the next backup exposes its successor.');
    return { kind, name, message: `${sentences.join(' ')} Deploy a rebuilt image first.`, next };
  });
}
