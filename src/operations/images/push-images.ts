/** Uploads images to the managers, from which every node can pull them. */
import { setTimeout as sleep } from 'node:timers/promises';
import * as v from 'valibot';

import { forEach } from '../../concurrency/fan-out.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd } from '../../errors.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import { imageReference } from '../../planning/images/reference.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { BlobUploads } from '../../swarm/images/blob-uploads.ts';
import { holdersOf, imageStores, readCatalog, storeStatuses, updateCatalog } from '../../swarm/images/catalog.ts';
import type { ImageStore } from '../../swarm/images/store-client.ts';
import { IMAGE_LIMITS, Manifest, type StoredImage } from '../../swarm-agent/protocol/images.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { withEngines } from '../engines/require-engines.ts';
import { type Blob, findVariants, identityOf, type LocalImage } from '../engines/local-image.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { isRunnable, platformsOf } from '../../planning/stacks/platforms.ts';
import { readDockerNodes } from '../../swarm/tasks/read-workload.ts';
import { protectProject } from '../keys/ignore-files.ts';
import { refuseImageWithKeys, warnOfUploadedKeys } from '../keys/local-images.ts';
import { exportsAtOnce, saveLocalImage } from '../engines/save-image.ts';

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
  await propose(ws, stepOn('copy', names, 'upload the images to the managers'));
  protectProject(ws);
  return withLeasedSwarm(ws, (leased, swarm) =>
    uploadImages(leased, swarm, images, { renew: true, folders: [ws.ports.cwd] }),
  );
}

interface UploadOptions {
  readonly renew?: boolean;
  readonly listed?: readonly StoredImage[];
  /** The directories whose env files no image may contain, besides the project's. */
  readonly folders?: readonly string[] | undefined;
}

/**
 * Uploads the missing layers of local images (name → its platforms). With `renew`, an image that is stored already counts as pushed
 * now. The caller holds the lease. `listed` is the catalog, if the caller has read it under that lease.
 */
export async function uploadImages(
  ws: Workspace,
  swarm: Swarm,
  images: ReadonlyMap<string, readonly LocalImage[]>,
  { renew = false, listed, folders = [] }: UploadOptions = {},
): Promise<PushedImage[]> {
  if (images.size === 0) return [];
  const [catalog, stores] = await Promise.all([listed ?? readCatalog(swarm), imageStores(swarm, ws.signal)]);
  const statuses = catalog.length === 0 ? [] : await storeStatuses(stores, null, ws.signal);
  const stored = new Map(catalog.filter((one) => holdersOf(statuses, one).length > 0).map((one) => [one.id, one]));

  const missing = new Map<string, NamedImage>();
  for (const [name, variants] of images) {
    const id = identityOf(variants);
    const known = stored.get(id);
    if (known) await warnOfUploadedKeys(ws, { name, digest: known.digest }, variants);
    else if (!missing.has(id)) missing.set(id, { name, variants });
  }

  const uploaded = await uploadMissing(ws, stores, [...missing.values()], { skipsKnown: stored.size > 0, folders });
  for (const { image } of uploaded.values()) stored.set(image.id, image);
  const pushed = [...images].flatMap(([name, variants]) => {
    const image = stored.get(identityOf(variants));
    const uploadedBytes = uploaded.get(name)?.uploadedBytes ?? 0;
    return image ? { ...image, name, reference: imageReference({ name, digest: image.digest }), uploadedBytes } : [];
  });

  const copies = await requiredCopies(swarm);
  const isListed = ({ name, digest }: StoredImage): boolean =>
    catalog.findLast((one) => one.name === name)?.digest === digest;
  const fresh = pushed
    .map(({ name, id, digest, bytes }) => ({ name: name.slice(-100), id, digest, bytes, pushedAt: ws.ports.now() }))
    .filter((one) => renew || holdersOf(statuses, one).length < copies || !isListed(one));
  if (fresh.length > 0) await publishImages(ws, swarm, stores, fresh);
  return pushed.map(({ name, reference, uploadedBytes }) => ({ name, reference, uploadedBytes }));
}

interface NamedImage {
  readonly name: string;
  readonly variants: readonly LocalImage[];
}

interface UploadedImage {
  readonly image: StoredImage;
  readonly uploadedBytes: number;
}

/** Uploads several images at once, so that they share their round trips. Returns the results by name. */
async function uploadMissing(
  ws: Workspace,
  stores: readonly ImageStore[],
  images: readonly NamedImage[],
  { skipsKnown, folders }: { readonly skipsKnown: boolean; readonly folders: readonly string[] },
): Promise<Map<string, UploadedImage>> {
  const uploaded = new Map<string, UploadedImage>();
  if (images.length === 0) return uploaded;

  const uploads = uploadsTo(stores, ws.signal);
  const title = images.length === 1 ? `uploading ${images[0]?.name}` : `uploading ${images.length} images`;
  await ws.during('copy', title, null, (report) => {
    const blobs = { done: 0, total: 0 };
    const upload = async ({ name, variants }: NamedImage): Promise<void> => {
      using saved = await saveLocalImage(ws.ports, name, variants, {
        skipsKnown,
        isStored: (digest) => uploads.has(digest),
      });
      await refuseImageWithKeys(ws, name, saved.blobs, folders);

      blobs.total += saved.blobs.length;
      report({ ...blobs, note: '' });
      const uploadedBytes = await ensureBlobs(uploads, saved.blobs, ws.signal, () => {
        blobs.done += 1;
        report(blobs);
      });

      const bytes = saved.blobs.reduce((sum, { size }) => sum + size, 0);
      const digest = saved.blobs.at(-1)?.digest ?? '';
      const image = { name: name.slice(-100), id: identityOf(variants), digest, bytes, pushedAt: ws.ports.now() };
      uploaded.set(name, { image, uploadedBytes });
    };

    report({ note: images.length === 1 ? 'reading the image' : 'reading the images' });
    return forEach(images, exportsAtOnce(images.map(({ variants }) => variants)), upload);
  });
  return uploaded;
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

function uploadsTo([store]: readonly ImageStore[], signal: AbortSignal): BlobUploads {
  if (store === undefined)
    throw new BeltError('no_quorum', 'No manager is reachable', { hint: cmd`belt swarm status` });
  return new BlobUploads(store, signal);
}

/** Resolves with the number of bytes sent. After a failure, it waits for the other blobs and then throws. */
async function ensureBlobs(
  uploads: BlobUploads,
  blobs: readonly Blob[],
  signal: AbortSignal,
  onDone: () => void,
): Promise<number> {
  const outcomes = await runAll(blobs, (blob) => uploads.ensure(blob), {
    // `uploads` has the limits.
    limit: Math.max(1, blobs.length),
    signal,
    nameOf: ({ digest }) => digest,
    onDone: ({ ok }) => ok && onDone(),
  });
  throwFailure(outcomes);
  return outcomes.reduce((sum, one) => sum + (one.ok ? one.value : 0), 0);
}

/** Uploads the blobs that the first store lacks. Resolves with the number of bytes sent. */
export async function uploadBlobs(
  stores: readonly ImageStore[],
  blobs: readonly Blob[],
  signal: AbortSignal,
): Promise<number> {
  return ensureBlobs(uploadsTo(stores, signal), blobs, signal, () => undefined);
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
  await updateCatalog(swarm, (listed) => [
    ...listed.filter((one) => !images.some(({ name, digest }) => name === one.name && digest === one.digest)),
    ...images,
  ]);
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
