/** The list of stored images, and their copies on the managers. */
import * as v from 'valibot';

import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd, type Outcome } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import {
  IMAGE_LIMITS,
  IMAGE_RECORD,
  ImageCatalog,
  IMAGE_PAGES,
  PagedCatalog,
  StoredImage,
  type StoreStatus,
} from '../../swarm-agent/protocol/images.ts';
import type { Swarm } from '../client/swarm.ts';
import { ClusterRecord, managersTooOld, type RecordClient } from '../records/cluster-record.ts';
import { ImageStore } from './store-client.ts';
import { PagedRecord } from '../records/paged-record.ts';
import { readTokenImages } from './token-images.ts';

const CATALOG = new ClusterRecord(IMAGE_RECORD, v.variant('version', [ImageCatalog, PagedCatalog]), {
  version: 2,
  empty: { version: 1, images: [] },
});
const PAGES = new PagedRecord<StoredImage>(IMAGE_PAGES, StoredImage, ({ name, digest }) => `${name}@${digest}`);

const oldestFirst = (images: readonly StoredImage[]): StoredImage[] =>
  images.toSorted((a, b) => a.pushedAt - b.pushedAt);

export async function readCatalog(swarm: RecordClient): Promise<readonly StoredImage[]> {
  return (await Promise.all([readTokenImages(swarm), readOwnCatalog(swarm)])).flat();
}

async function readOwnCatalog(swarm: RecordClient): Promise<readonly StoredImage[]> {
  const catalog = (await CATALOG.read(swarm))?.value;
  return catalog?.version === 2 ? oldestFirst(await PAGES.read(swarm)) : (catalog?.images ?? []);
}

function withinLimit(images: StoredImage[]): StoredImage[] {
  if (images.length <= IMAGE_LIMITS.images) return images;
  throw new BeltError('refused', `The cluster cannot store more than ${IMAGE_LIMITS.images} images`, {
    hint: cmd`belt image prune --dry-run`,
  });
}

/** Throws `refused` if the result has more images than the catalog, or one of the managers' `stores`, can hold. */
export async function updateCatalog(
  swarm: RecordClient,
  change: (images: readonly StoredImage[]) => StoredImage[],
  stores: readonly Pick<ImageStore, 'manager' | 'status'>[] = [],
): Promise<void> {
  const stored = (await CATALOG.read(swarm)) ?? managersTooOld('storing images');
  if (stored.value.version === 2) return PAGES.update(swarm, (listed) => withinLimit(change(oldestFirst(listed))));
  const images = withinLimit(change(stored.value.images));
  const isPaged = images.length > IMAGE_LIMITS.unpaged;
  if (isPaged) {
    for (const store of stores)
      if ((await store.status(null)).paged !== true) managersTooOld(`storing more than ${IMAGE_LIMITS.unpaged} images`);
    await PAGES.update(swarm, () => images);
  }
  await CATALOG.write(swarm, isPaged ? { version: 2 } : { version: 1, images }, stored);
}

/** The stores of the reachable managers, the leader's first. */
export async function imageStores(swarm: Swarm, signal: AbortSignal): Promise<ImageStore[]> {
  const { leader, reachable } = await swarm.census();
  const names = reachable.toSorted((a, b) => Number(b === leader) - Number(a === leader));
  return names.map((name) => new ImageStore(swarm, name, signal));
}

/** Asks each store for its status, as {@link ImageStore.status} does. */
export function storeStatuses(
  stores: readonly ImageStore[],
  first: 'sync' | 'prune' | null,
  signal: AbortSignal,
): Promise<Outcome<StoreStatus>[]> {
  return runAll(stores, (store) => store.status(first), { limit: 9, signal, nameOf: ({ manager }) => manager });
}

/** The managers that have a complete copy of the image. */
export function holdersOf(
  statuses: readonly Outcome<StoreStatus>[],
  { digest }: Pick<StoredImage, 'digest'>,
): string[] {
  return statuses.filter((one) => one.ok && one.value.complete.includes(digest)).map(({ name }) => name);
}

/**
 * Has the remaining managers copy all images before the managers in `leaving` give up their role and their copies.
 * Throws `refused` if an image would be lost. With `force`, the copy is attempted and any failure is ignored.
 */
export async function handOverImages(
  swarm: Swarm,
  leaving: readonly string[],
  signal: AbortSignal,
  force = false,
): Promise<void> {
  if (force) return handOverImages(swarm, leaving, signal).catch(() => signal.throwIfAborted());
  const { reachable } = await swarm.census();
  if (!reachable.some((name) => leaving.includes(name)) || reachable.every((name) => leaving.includes(name))) return;
  const images = await readCatalog(swarm);
  if (images.length === 0) return;
  const statuses = await storeStatuses(await imageStores(swarm, signal), 'sync', signal);
  const lost = images.filter((image) => {
    const holders = holdersOf(statuses, image);
    return holders.length > 0 && holders.every((name) => leaving.includes(name));
  });
  if (lost.length === 0) return;
  const names = lost.map(({ name }) => name).join(', ');
  throw new BeltError(
    'refused',
    `Only ${compressNames(leaving)} has a copy of image ${names}, and no other manager could copy it`,
    {
      hint: { commands: [cmd`belt image ls`], text: 'Check the disk space of the other managers, or use --force.' },
    },
  );
}
