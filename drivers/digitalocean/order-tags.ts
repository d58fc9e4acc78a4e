/** Order tags can only be found through their droplets, so a tag must be deleted before its last droplet. */
import { failureIn } from '../../src/errors.ts';
import type { Droplet } from './responses.ts';
import type { DigitalOceanApi } from './api.ts';
import { isOrderTag } from './tags.ts';

/**
 * Removes the order tags that only the droplets in `deleted` carry. A failure does not block droplet removal, and is
 * retried afterwards. Throws only `interrupted`.
 */
export async function removeOrderTags(
  api: DigitalOceanApi,
  deleted: readonly Droplet[],
  signal: AbortSignal,
): Promise<void> {
  const byTag = Map.groupBy(
    deleted.flatMap(({ tags }) => tags.filter(isOrderTag)),
    (tag) => tag,
  );
  try {
    for (const [tag, { length }] of byTag)
      if ((await api.tagged(tag, signal)) === length) await api.deleteTag(tag, signal);
  } catch (error) {
    failureIn(error);
  }
}
