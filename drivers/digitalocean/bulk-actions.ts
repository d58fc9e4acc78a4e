/** Acts on all droplets of a cluster in one call, because 5,000 calls would exhaust the hourly rate limit. */
import { BeltError } from '../../src/errors.ts';
import type { CloudRequest } from '../../src/provision/change.ts';
import type { Droplet } from './responses.ts';
import type { DigitalOceanApi } from './api.ts';
import { BATCH } from './estimate.ts';
import { clusterTag, readTags } from './tags.ts';

/**
 * Makes one call per droplet, or a single call if the droplets are exactly those with a cluster's tag. `byTag` is null
 * if the API has no bulk call.
 */
export function bulkActions(
  api: DigitalOceanApi,
  byId: (id: string) => Promise<unknown>,
  byTag: ((tag: string) => Promise<unknown>) | null,
  signal: AbortSignal,
): CloudRequest<Droplet> {
  const tagOf = (ids: readonly string[], found: ReadonlyMap<string, Droplet>): string | null =>
    byTag !== null && ids.length > BATCH ? exactClusterTag(found, ids) : null;
  return {
    calls: (ids, found) => (tagOf(ids, found) === null ? ids.map((id) => [id]) : [ids]),
    send: async (ids, found) => {
      const tag = tagOf(ids, found);
      if (tag === null) return byId(ids[0] ?? '');
      // A user's droplet may carry the tag to use the cluster's firewall. A rejected bulk call is retried per droplet.
      const requested = new Set(ids);
      if ((await api.dropletsByTag(tag, signal)).some(({ id }) => !requested.has(String(id))))
        throw new BeltError('driver', `Other droplets also have the tag ${tag}`);
      return byTag?.(tag);
    },
  };
}

/**
 * Returns the tag of the cluster that consists of exactly these droplets, or null. Also returns null if any has a GPU,
 * because GPU droplets cannot be listed by tag.
 */
function exactClusterTag(before: ReadonlyMap<string, Droplet>, ids: readonly string[]): string | null {
  const clusterId = readTags((before.get(ids[0] as string) as Droplet).tags)['belt.cluster-id'];
  if (clusterId === undefined) return null;
  const tag = clusterTag(clusterId);
  const members = [...before.values()].filter((droplet) => droplet.tags.includes(tag));
  const requested = new Set(ids);
  const isSelected = ({ id, size_slug: size }: Droplet): boolean =>
    requested.has(String(id)) && !size.startsWith('gpu-');
  return members.length === ids.length && members.every(isSelected) ? tag : null;
}
