/** What a backup does not contain: node-local data, and images that no registry is known to have. Pure. */
import * as v from 'valibot';

import { listSome } from './messages.ts';
import { storedDigest } from '../images/reference.ts';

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
  const advice = stored.length > 0 ? ' Run belt deploy --build in each project to start their services.' : '';
  return parts.length === 0 ? '' : `Not in the backup: ${parts.join(' and ')}.${advice}`;
}
