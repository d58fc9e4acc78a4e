/** Uploads images to the managers, from which every node can pull them. */
import { setTimeout as sleep } from 'node:timers/promises';
import * as v from 'valibot';

import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd } from '../../errors.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import { imageReference } from '../../planning/images/reference.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { holdersOf, imageStores, readCatalog, storeStatuses, updateCatalog } from '../../swarm/images/catalog.ts';
import type { ImageStore } from '../../swarm/images/store-client.ts';
import { IMAGE_LIMITS, Manifest, type StoredImage } from '../../swarm-agent/protocol/images.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { withEngines } from '../engines/require-engines.ts';
import { type Blob, findVariants, identityOf, type LocalImage, saveLocalImage } from '../engines/local-image.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { isRunnable, platformsOf } from '../../planning/stacks/platforms.ts';
import { readDockerNodes } from '../../swarm/tasks/read-workload.ts';
import { protectProject } from '../keys/ignore-files.ts';
import { refuseImageWithKeys, warnOfUploadedKeys } from '../keys/local-images.ts';

export interface PushedImage {
  readonly name: string;
  /** The name to use in a service. */
  readonly reference: string;
  readonly uploadedBytes: number;
}

/** `belt image push`. Throws `usage` before anything is uploaded if an image is not on this computer. */
export async function pushImages(ws: Workspace, names: readonly string[]): Promise<PushedImage[]> {
  const platforms = platformsOf(await withEngines(ws, readDockerNodes));
  const images = new Map<string, LocalImage[]>();
  for (const name of names) images.set(name, await findVariants(ws.ports, name, platforms));
  const missing = names.filter((name) => images.get(name)?.length === 0);
  if (missing.length > 0)
    throw new BeltError('usage', `Image ${missing.join(', ')} not found on this computer`, {
      hint: cmd`docker image ls`,
    });
  for (const [name, [image]] of images)
    if (image !== undefined && !isRunnable([image.platform], platforms))
      ws.tell(
        'stack_warning',
        `Image ${name} is for ${image.platform}, so no current node (${platforms.join(', ')}) can run it`,
      );
  propose(ws, stepOn('copy', names, 'upload the images to the managers'));
  protectProject(ws);
  return withLeasedSwarm(ws, (leased, swarm) => uploadImages(leased, swarm, images, { renew: true }));
}

/**
 * Uploads the missing layers of local images (name → its platforms). With `renew`, an image that is stored already counts as pushed
 * now. The caller holds the lease. `listed` is the catalog, if the caller has read it under that lease.
 */
export async function uploadImages(
  ws: Workspace,
  swarm: Swarm,
  images: ReadonlyMap<string, readonly LocalImage[]>,
  { renew = false, listed }: { readonly renew?: boolean; readonly listed?: readonly StoredImage[] } = {},
): Promise<PushedImage[]> {
  if (images.size === 0) return [];
  const [catalog, stores] = await Promise.all([listed ?? readCatalog(swarm), imageStores(swarm, ws.signal)]);
  const statuses = catalog.length === 0 ? [] : await storeStatuses(stores, null, ws.signal);
  const stored = new Map(catalog.filter((one) => holdersOf(statuses, one).length > 0).map((one) => [one.id, one]));
  const pushed: (PushedImage & StoredImage)[] = [];
  for (const [name, variants] of images) {
    const id = identityOf(variants);
    const known = stored.get(id);
    if (known) await warnOfUploadedKeys(ws, { name, digest: known.digest }, variants);
    const { image, uploadedBytes } = known
      ? { image: known, uploadedBytes: 0 }
      : await uploadImage(ws, stores, name, variants);
    stored.set(id, image);
    pushed.push({ ...image, name, reference: imageReference({ name, digest: image.digest }), uploadedBytes });
  }
  const copies = await requiredCopies(swarm);
  const isListed = ({ name, digest }: StoredImage): boolean =>
    catalog.findLast((one) => one.name === name)?.digest === digest;
  const fresh = pushed
    .map(({ name, id, digest, bytes }) => ({ name: name.slice(-100), id, digest, bytes, pushedAt: ws.ports.now() }))
    .filter((one) => renew || holdersOf(statuses, one).length < copies || !isListed(one));
  if (fresh.length > 0) await publishImages(ws, swarm, stores, fresh);
  return pushed.map(({ name, reference, uploadedBytes }) => ({ name, reference, uploadedBytes }));
}

function uploadImage(
  ws: Workspace,
  stores: readonly ImageStore[],
  name: string,
  variants: readonly LocalImage[],
): Promise<{ readonly image: StoredImage; readonly uploadedBytes: number }> {
  return ws.during('copy', `uploading ${name}`, null, async (report) => {
    report({ note: 'reading the image' });
    using saved = await saveLocalImage(ws.ports, name, variants);
    await refuseImageWithKeys(ws, name, saved.blobs);
    const uploadedBytes = await uploadBlobs(stores, saved.blobs, ws.signal, (done) =>
      report({ done, total: saved.blobs.length, note: '' }),
    );
    const bytes = saved.blobs.reduce((sum, { size }) => sum + size, 0);
    const digest = saved.blobs.at(-1)?.digest ?? '';
    return {
      image: { name: name.slice(-100), id: identityOf(variants), digest, bytes, pushedAt: ws.ports.now() },
      uploadedBytes,
    };
  });
}

const Platform = v.pipe(
  v.object({ os: v.string(), architecture: v.string() }),
  v.transform(({ os, architecture }) => `${os}/${architecture}`),
);
const Index = v.object({ manifests: v.array(v.object({ platform: Platform })) });

/** The platforms of a stored image. Empty if no manager has it. */
export async function storedPlatforms(ws: Workspace, swarm: Swarm, digest: string): Promise<string[]> {
  for (const store of await imageStores(swarm, ws.signal)) {
    const read = async (blob: string): Promise<unknown> =>
      JSON.parse(String(await store.download(blob, IMAGE_LIMITS.manifestBytes)));
    try {
      const top = v.parse(v.union([Index, Manifest]), await read(digest));
      return 'manifests' in top
        ? top.manifests.map(({ platform }) => platform)
        : [v.parse(Platform, await read(top.config.digest))];
    } catch {
      ws.signal.throwIfAborted();
    }
  }
  return [];
}

const CHECKS_MAX = 32;
const UPLOADS_MAX = 4;

/** Uploads the blobs that the first store lacks. Resolves with the number of bytes sent. */
export async function uploadBlobs(
  [store]: readonly ImageStore[],
  blobs: readonly Blob[],
  signal: AbortSignal,
  onDone: (done: number) => void = () => undefined,
): Promise<number> {
  if (store === undefined)
    throw new BeltError('no_quorum', 'No manager is reachable', { hint: cmd`belt swarm status` });
  const distinct = [...new Map(blobs.map((blob) => [blob.digest, blob])).values()];
  const nameOf = ({ digest }: Blob): string => digest;

  const checks = await runAll(distinct, ({ digest }) => store.has(digest), { limit: CHECKS_MAX, signal, nameOf });
  throwFailure(checks);
  const stored = new Set(checks.flatMap((one) => (one.ok && one.value ? one.name : [])));
  onDone(stored.size);

  const missing = distinct.filter(({ digest }) => !stored.has(digest));
  const outcomes = await runAll(missing, ({ digest, size, open }) => store.upload(digest, size, open()), {
    limit: UPLOADS_MAX,
    signal,
    nameOf,
    onDone: (_outcome, done) => onDone(stored.size + done),
  });
  throwFailure(outcomes);
  return outcomes.reduce((sum, one) => sum + (one.ok ? one.value : 0), 0);
}

/** Two copies survive the loss of any one manager. */
const requiredCopies = async (swarm: Swarm): Promise<number> => Math.min(2, (await swarm.census()).voters.length);

/** A follower applies the new catalog a moment after the leader. */
const SYNC_DELAYS_MS = [0, 100, 500, 2_000] as const;

/**
 * Adds uploaded images to the catalog, and has every reachable manager copy them. Throws `partly` if fewer than
 * {@link requiredCopies} did.
 */
export async function publishImages(
  ws: Workspace,
  swarm: Swarm,
  stores: readonly ImageStore[],
  images: readonly StoredImage[],
): Promise<void> {
  await updateCatalog(
    swarm,
    (listed) => [
      ...listed.filter((one) => !images.some(({ name, digest }) => name === one.name && digest === one.digest)),
      ...images,
    ],
    stores,
  );
  const copies = await requiredCopies(swarm);
  const replicate = async (): Promise<void> => {
    let short = images;
    for (const delayMs of SYNC_DELAYS_MS) {
      await sleep(delayMs, undefined, { signal: ws.signal });
      const statuses = await storeStatuses(stores, 'sync', ws.signal);
      short = images.filter((image) => holdersOf(statuses, image).length < copies);
      const answered = statuses.filter(({ ok }) => ok).length;
      if (short.length === 0 && images.every((image) => holdersOf(statuses, image).length === answered)) return;
    }
    if (short.length === 0) return;
    const names = short.map(({ name }) => name).join(', ');
    throw new BeltError('partly', `Image ${names} was uploaded, but no second manager could copy it`, {
      hint: {
        commands: [cmd`belt image ls`, cmd`belt logs @role=manager`],
        text: 'Check the disk space and agent version of the managers.',
      },
    });
  };
  await (copies > 1 ? ws.during('copy', 'copying images to the other managers', null, replicate) : replicate());
}

export type Layers = Parameters<typeof uploadBlobs>[1];
