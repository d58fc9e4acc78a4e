/** A deploy token's list of stored images. The token sees only its own stacks, so the manager completes the list. */
import { hash } from 'node:crypto';
import * as v from 'valibot';

import { storedDigest } from '../../planning/images/reference.ts';
import { type Grant, owns } from '../../planning/tokens/grant.ts';
import {
  IMAGE_LIMITS,
  IMAGE_PAGES,
  IMAGE_RECORD,
  ImageCatalog,
  PagedCatalog,
  StoredImage,
} from '../protocol/images.ts';
import { requiredImages } from '../protocol/releases.ts';
import { type Get, listReleases, listServices } from '../protocol/token-view.ts';
import { PageIndex, parseRecord } from '../store/operator-records.ts';

export interface CatalogSources {
  /** Docker's API, unfiltered. */
  readonly get: Get;
  /** Returns a record's text, or an empty one. */
  readonly read: (name: string) => Promise<string>;
}

async function operatorImages({ read }: CatalogSources): Promise<StoredImage[]> {
  const text = await read(IMAGE_RECORD);
  if (parseRecord(text, PagedCatalog) === null) return parseRecord(text, ImageCatalog)?.images ?? [];

  const images: StoredImage[] = [];
  const pages = parseRecord(await read(IMAGE_PAGES), PageIndex)?.pages ?? 0;
  for (let at = 0; at < pages; at += 1)
    images.push(...(parseRecord(await read(`${IMAGE_PAGES}-${at}`), v.array(StoredImage)) ?? []));
  return images;
}

/** The ID of an operator's image in a token's list. It matches no local image, so it never prevents an upload. */
const LENT_ID = `sha256:${hash('sha256', 'lent')}`;

/** Adds the operators' images that the token's stacks use. Otherwise it would look their names up in a registry. */
export async function withImagesInUse(
  own: readonly StoredImage[],
  grant: Grant,
  sources: CatalogSources,
): Promise<readonly StoredImage[]> {
  const others = await operatorImages(sources);
  if (others.length === 0) return own;

  const services = (await listServices(sources.get)).filter(({ Spec }) => owns(grant, Spec.Labels));
  const used = new Set(requiredImages(services, []).map(storedDigest));
  for (const stack of grant.stacks)
    for (const image of requiredImages([], await listReleases(sources.get, stack))) used.add(storedDigest(image));

  const lent = others
    .filter(({ name, digest }) => used.has(digest) && !own.some((one) => one.name === name && one.digest === digest))
    .sort((a, b) => b.pushedAt - a.pushedAt)
    .slice(0, IMAGE_LIMITS.unpaged - own.length)
    .map((image) => ({ ...image, id: LENT_ID }));
  return [...lent, ...own].sort((a, b) => a.pushedAt - b.pushedAt);
}

/** The list to store when a token replaces `before` with `requested`. It keeps each image that any stack requires. */
export async function withRequiredImages(
  before: readonly StoredImage[],
  requested: readonly StoredImage[],
  { get }: CatalogSources,
): Promise<StoredImage[]> {
  const own = requested.filter(({ id }) => id !== LENT_ID);
  const removed = before.filter(({ digest }) => !own.some((image) => image.digest === digest));
  if (removed.length === 0) return own;

  const [services, releases] = await Promise.all([listServices(get), listReleases(get, null)]);
  const required = new Set(requiredImages(services, releases).map(storedDigest));
  return [...removed.filter(({ digest }) => required.has(digest)), ...own];
}
