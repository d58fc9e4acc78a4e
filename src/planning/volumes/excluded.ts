/** What a backup does not contain: node-local data, and images that no registry is known to have. Pure. */
import * as v from 'valibot';

import { listSome } from './messages.ts';
import type { DataItem } from './model.ts';
import { storedDigest } from '../images/reference.ts';
import { ApiSpec } from '../docker/objects.ts';

/** Entries of each list in a backup. */
const ENTRIES_MAX = 1_000;
const name = v.pipe(v.string(), v.maxLength(4096));

export const Excluded = v.object({
  version: v.literal(1),
  volumes: v.pipe(v.array(v.object({ node: name, name })), v.maxLength(ENTRIES_MAX)),
  /** Images of services that are not pinned to a registry digest. */
  images: v.pipe(v.array(name), v.maxLength(ENTRIES_MAX)),
  /** Volumes and images beyond the lists. */
  omitted: v.pipe(v.number(), v.safeInteger(), v.minValue(0)),
});
export type Excluded = v.InferOutput<typeof Excluded>;

const ServiceImages = v.array(v.object({ Spec: v.pick(ApiSpec, ['TaskTemplate']) }));

/** Volumes are sorted by node, then by name. `services` is the Engine API's list of services. */
export function excludedFrom(
  nodes: readonly { readonly name: string; readonly items: readonly DataItem[] }[],
  services: unknown,
  includedDigests: readonly string[] = [],
): Excluded {
  const { compare } = new Intl.Collator('en', { numeric: true });
  const volumes = nodes
    .flatMap(({ name: node, items }) =>
      items.filter(({ ignored }) => ignored === null).map((item) => ({ node, name: item.name })),
    )
    .toSorted((a, b) => compare(a.node, b.node) || compare(a.name, b.name));
  const used = v.is(ServiceImages, services)
    ? services.flatMap(({ Spec }) => Spec.TaskTemplate?.ContainerSpec?.Image ?? [])
    : [];
  const isExcluded = (image: string): boolean => {
    const digest = storedDigest(image);
    return digest === null ? !image.includes('@sha256:') : !includedDigests.includes(digest);
  };
  const images = [...new Set(used)].filter(isExcluded).toSorted();
  const omitted = Math.max(0, volumes.length - ENTRIES_MAX) + Math.max(0, images.length - ENTRIES_MAX);
  return { version: 1, volumes: volumes.slice(0, ENTRIES_MAX), images: images.slice(0, ENTRIES_MAX), omitted };
}

export const IMAGES_ADVICE = ' Use swarm backup --images to include the images that belt stores.';

/** One sentence, or none if nothing is missing. `excluded` is missing in backups of earlier releases. */
export function describeExcluded(excluded: Excluded | null | undefined, hasImages = false, hasVolumes = false): string {
  if (excluded == null) return 'Not in the backup: volume data and images.';
  const stored = excluded.images.filter((image) => storedDigest(image) !== null);
  const names = excluded.images.map((image) => (stored.includes(image) ? image.replace(/^[^/]*\/|@.*$/g, '') : image));
  const volumes = excluded.volumes.map(({ node, name: volume }) => `${volume} on ${node}`);
  const parts = [
    ...(volumes.length > 0
      ? [`volume data (${listSome(volumes, excluded.omitted)})`]
      : hasVolumes
        ? []
        : ['volume data']),
    ...(names.length > 0 ? [`local images (${listSome(names)})`] : hasImages ? [] : ['images']),
  ];
  const advice = stored.length > 0 ? IMAGES_ADVICE : '';
  return parts.length === 0 ? '' : `Not in the backup: ${parts.join(' and ')}.${advice}`;
}
