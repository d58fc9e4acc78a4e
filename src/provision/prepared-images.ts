/**
 * Decides which prepared images to use, build and remove. An image is a snapshot whose name identifies its inputs, so
 * the cloud's list is the only record, and a restore can read it without managers.
 *
 * `operations/orders/prepared-source.ts` selects the image when machines are ordered, and tags them with their base
 * image. The image is not part of a group's specification hash.
 *
 * Pure.
 */
import { hash } from 'node:crypto';

import { isInRegion, type Snapshot } from './snapshots.ts';

/** The machine part of a snapshot's name. `belt apply` removes only its own images. */
export const IMAGE_OWNERS = { apply: 'belt-prepared', operator: 'prepared' } as const;

export const IMAGE_DAYS_MAX = 30;
const NAME = /^(belt-)?prepared@([0-9a-f]{10})-([0-9a-f]{10})-([0-9a-f]{6})-[0-9a-z]+$/;

export interface PreparedImage extends Snapshot {
  /** The hash of the inputs that a bootstrap would not correct, such as the base image and the engine's version. */
  readonly key: string;
  /** The same hash with the cloud's own name for the base image, which is all that a recovery knows. */
  readonly reportedKey: string;
  /** The hash of belt's version. A bootstrap replaces another version's agent, so such an image is still usable. */
  readonly release: string;
  readonly isManaged: boolean;
}

export interface ImageNeed {
  readonly key: string;
  readonly region: string;
  /** A snapshot does not fit a smaller disk, so the smallest size builds it. */
  readonly memoryMb: number;
}

const digest = (value: unknown): string => hash('sha256', JSON.stringify(value));

export const imageKey = (inputs: unknown): string => digest(inputs).slice(0, 10);
const releaseKey = (version: string): string => digest(version).slice(0, 6);

export const imageLabel = (
  { key, reportedKey }: Pick<PreparedImage, 'key' | 'reportedKey'>,
  version: string,
  nowMs: number,
): string => `${key}-${reportedKey}-${releaseKey(version)}-${Math.floor(nowMs).toString(36)}`;

/** The prepared images among the snapshots, newest first. */
export function preparedAmong(snapshots: readonly Snapshot[]): PreparedImage[] {
  return snapshots
    .flatMap((snapshot) => {
      const [match, managed, key = '', reportedKey = '', release = ''] = NAME.exec(snapshot.name) ?? [];
      return match === undefined ? [] : [{ ...snapshot, key, reportedKey, release, isManaged: managed !== undefined }];
    })
    .sort((a, b) => (b.createdAt ?? '').localeCompare(a.createdAt ?? ''));
}

export const imageAgeDays = ({ createdAt }: Snapshot, nowMs: number): number =>
  createdAt === null ? 0 : Math.floor((nowMs - Date.parse(createdAt)) / 86_400_000);

export function imageFor(
  images: readonly PreparedImage[],
  { key, region }: Omit<ImageNeed, 'memoryMb'>,
): PreparedImage | undefined {
  return images.find(
    (image) => image.status === 'ready' && [image.key, image.reportedKey].includes(key) && isInRegion(image, region),
  );
}

export interface ImagePlan<Need> {
  readonly builds: readonly Need[];
  readonly current: readonly PreparedImage[];
  /** The images to remove once the builds have succeeded. */
  readonly obsolete: readonly PreparedImage[];
}

/** Plans the images of one driver. `isGlobal` means that one image serves all regions. */
export function planPreparedImages<Need extends ImageNeed>(
  needs: readonly Need[],
  images: readonly PreparedImage[],
  { version, nowMs, isGlobal }: { readonly version: string; readonly nowMs: number; readonly isGlobal: boolean },
): ImagePlan<Need> {
  const fresh = images.filter(
    (image) => image.release === releaseKey(version) && imageAgeDays(image, nowMs) < IMAGE_DAYS_MAX,
  );
  const builds: Need[] = [];
  const current = new Set<PreparedImage>();

  for (const need of needs.toSorted((a, b) => a.memoryMb - b.memoryMb)) {
    const image = imageFor(fresh, need);
    if (image !== undefined) current.add(image);
    else if (!builds.some(({ key, region }) => key === need.key && (isGlobal || region === need.region)))
      builds.push(need);
  }
  return { builds, current: [...current], obsolete: images.filter((image) => image.isManaged && !current.has(image)) };
}
