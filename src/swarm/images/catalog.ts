/** The list of stored images, and their copies on the managers. */
import * as v from 'valibot';

import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd, failureIn, isBeltError, type Outcome } from '../../errors.ts';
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
import { ClusterRecord, type RecordClient } from '../records/cluster-record.ts';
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
  const catalog = await CATALOG.value(swarm);
  return catalog.version === 2 ? oldestFirst(await PAGES.read(swarm)) : catalog.images;
}

function withinLimit(images: StoredImage[]): StoredImage[] {
  if (images.length <= IMAGE_LIMITS.images) return images;
  throw new BeltError('refused', `The cluster cannot store more than ${IMAGE_LIMITS.images} images`, {
    hint: cmd`belt image prune --dry-run`,
  });
}

/** Throws `refused` if the result has more images than the catalog can hold. */
export async function updateCatalog(
  swarm: RecordClient,
  change: (images: readonly StoredImage[]) => StoredImage[],
): Promise<void> {
  const stored = await CATALOG.read(swarm);
  if (stored.value.version === 2) return PAGES.update(swarm, (listed) => withinLimit(change(oldestFirst(listed))));
  const images = withinLimit(change(stored.value.images));
  const isPaged = images.length > IMAGE_LIMITS.unpaged;
  if (isPaged) await PAGES.update(swarm, () => images);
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

interface ImageCopy {
  readonly swarm: Pick<Swarm, 'cluster' | 'connect'>;
  readonly signal: AbortSignal;
  readonly report?: (progress: { readonly note: string }) => void;
}

/** Has new managers copy the images at once. A manager that fails keeps trying, and {@link handOverImages} checks. */
export async function copyImagesTo({ swarm, signal, report }: ImageCopy, managers: readonly string[]): Promise<void> {
  if (managers.length === 0) return;
  const images = await readCatalog(swarm).catch(failureIn);
  if (isBeltError(images) || images.length === 0) return;

  report?.({ note: `copying images to ${compressNames(managers)}` });
  await storeStatuses(
    managers.map((name) => new ImageStore(swarm, name, signal)),
    'sync',
    signal,
  );
}

/** Has the managers copy all images. Returns the names of those that may still exist only on the managers in `leaving`. */
export async function imagesOnlyOn(swarm: Swarm, leaving: readonly string[], signal: AbortSignal): Promise<string[]> {
  const { voters, reachable } = await swarm.census();
  const managers = voters.map(({ name }) => name).filter((name) => leaving.includes(name));
  if (managers.length === 0 || reachable.every((name) => leaving.includes(name))) return [];
  const images = await readCatalog(swarm);
  if (images.length === 0) return [];

  const statuses = await storeStatuses(await imageStores(swarm, signal), 'sync', signal);
  const isUnknown = managers.some((manager) => !statuses.some(({ name, ok }) => ok && name === manager));
  const isAtRisk = (image: StoredImage): boolean => {
    const holders = holdersOf(statuses, image);
    return (holders.length > 0 || isUnknown) && holders.every((name) => leaving.includes(name));
  };
  return [...new Set(images.filter(isAtRisk).map(({ name }) => name))];
}

export const lastImageCopy = (leaving: readonly string[], images: readonly string[]): string =>
  `No manager other than ${compressNames(leaving)} has a copy of image ${images.join(', ')}`;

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
  const reachable = (await swarm.census()).reachable.filter((name) => leaving.includes(name));
  const lost = await imagesOnlyOn(swarm, reachable, signal);
  if (lost.length === 0) return;

  throw new BeltError('refused', `${lastImageCopy(reachable, lost)}, and copying failed`, {
    hint: {
      commands: [cmd`belt image ls`, cmd`belt image prune --dry-run`],
      text: 'Free disk space on the other managers, or remove unused images. Then rerun the command.',
    },
  });
}
