/** Remembers what a layer or image contains, so that this computer reads each one only once. */
import * as v from 'valibot';

import type { FileFacts } from '../../planning/images/key-files.ts';
import { readCacheEntry, writeCacheEntry } from '../../files/cache-entry.ts';

/** Raise the number whenever a scan finds more than before. */
const FOLDER = 'key-scans-3';
const Entry = v.array(
  v.object({ path: v.string(), keys: v.array(v.string()), isEncrypted: v.boolean(), digest: v.optional(v.string()) }),
);

/** Calls `scan` unless the cache has an intact result for the digest. */
export async function scanOnce(
  kind: 'blob' | 'image',
  digest: string,
  scan: () => Promise<FileFacts[]>,
): Promise<FileFacts[]> {
  const name = `${FOLDER}/${kind}-${digest.replace(':', '-')}`;
  const known = readCacheEntry(name, Entry);
  if (known !== null) return known;

  const facts = await scan();
  writeCacheEntry(name, facts);
  return facts;
}
