/** Finds a few droplets of a large cluster without listing it. */
import { gather } from '../../src/concurrency/fan-out.ts';
import { GENERATION_TAG, generationOf } from '../../src/machines/generation.ts';
import type { Machine } from '../../src/machines/machine.ts';
import type { ListScope, Successors } from '../../src/provision/driver.ts';
import type { DigitalOceanApi } from './api.ts';
import type { Droplet } from './responses.ts';
import { readTags, valueTag } from './tags.ts';

const CONCURRENCY = 8;

/** The droplets with the tag that are in the scope. */
export async function dropletsInScope(
  api: DigitalOceanApi,
  tag: string,
  { named, successors }: ListScope,
  signal: AbortSignal,
): Promise<Droplet[]> {
  const hasTag = ({ tags }: Droplet): boolean => tags.includes(tag);
  if (named !== undefined) return (await api.dropletsByName(named.names, signal)).filter(hasTag);
  if (successors !== undefined) return (await newerDroplets(api, successors, signal)).filter(hasTag);
  return api.dropletsByTag(tag, signal);
}

/** Each generation is a tag of its own, so the account's tags show which ones exist. */
async function newerDroplets(
  api: DigitalOceanApi,
  { generations }: Successors,
  signal: AbortSignal,
): Promise<Droplet[]> {
  const newest = Math.max(...generations);
  const newer = (await api.tagNames(signal)).filter(
    (tag) => tag.startsWith(valueTag(GENERATION_TAG, '')) && generationOf({ tags: readTags([tag]) }).number > newest,
  );
  return gather(newer, CONCURRENCY, (tag) => api.dropletsByTag(tag, signal));
}

/** Reads droplets by ID. A deleted droplet counts while it is listed, because a create of its name would find it. */
export function dropletsOf(
  api: DigitalOceanApi,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<Droplet[]> {
  return gather(machines, CONCURRENCY, async ({ id, name }) => {
    const droplet = await api.droplet(id, signal);
    if (droplet !== null) return [droplet];
    return (await api.dropletsByName([name], signal)).filter((one) => String(one.id) === id);
  });
}
