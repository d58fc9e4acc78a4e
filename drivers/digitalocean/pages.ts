/** Reads a list that comes in numbered pages and may change between two of them. */
import * as v from 'valibot';
import { BeltError } from '../../src/errors.ts';
import { check } from './responses.ts';

const PAGE = 200;
const ITEMS_MAX = 20_000;
/** A list that keeps shrinking is accepted after this many rereads. */
const REREADS = 3;

/** Every item under `key`. Throws `driver_unavailable` rather than return fewer than the list's total. */
export async function allPages<S extends v.GenericSchema>(
  path: string,
  key: string,
  item: S,
  get: (query: object) => Promise<unknown>,
): Promise<v.InferOutput<S>[]> {
  const Page = v.object({ [key]: v.array(item), meta: v.optional(v.object({ total: v.number() })) });
  const found: v.InferOutput<S>[] = [];
  let [before, rereads, empty] = [0, 0, 0];
  for (let page = 1; found.length < ITEMS_MAX;) {
    const answer = await get({ page, per_page: PAGE });
    const checked = check(Page, answer, path) as Record<string, v.InferOutput<S>[]> & { meta?: { total: number } };
    const items = checked[key] as v.InferOutput<S>[];
    const total = checked.meta?.total ?? 0;
    // A deletion since the last page has shifted an item back onto a page that was already read.
    if (found.length > 0 && total < before && rereads < REREADS) {
      [page, rereads] = [1, rereads + 1];
      found.length = 0;
      continue;
    }
    before = total;
    found.push(...items);
    // The API may return smaller pages than requested, so the total determines when the list is complete.
    if (found.length >= total) return found;
    // Retry a prematurely empty page. It hides machines, which would then be created twice.
    [page, empty] = items.length === 0 ? [page, empty + 1] : [page + 1, 0];
    if (empty > REREADS)
      throw new BeltError('driver_unavailable', `DigitalOcean returned only ${found.length} of ${total} ${key}`);
  }
  throw new BeltError('driver', `DigitalOcean returned more than ${ITEMS_MAX} ${key}`);
}
