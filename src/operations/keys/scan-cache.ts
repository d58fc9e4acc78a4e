/** Remembers what a layer or image contains, so that this computer reads each one only once. */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';

import { cacheFolder } from '../../files/user-folders.ts';
import { readHead } from '../../files/user-text.ts';
import type { FileFacts } from '../../planning/images/key-files.ts';

/** Raise the number whenever a scan finds more than before. */
const FOLDER = 'key-scans-2';
const ENTRY_BYTES_MAX = 4 << 20;
const Entry = v.array(v.object({ path: v.string(), keys: v.array(v.string()), isEncrypted: v.boolean() }));

/** Calls `scan` unless the cache has an intact result for the digest. */
export async function scanOnce(
  kind: 'blob' | 'image',
  digest: string,
  scan: () => Promise<FileFacts[]>,
): Promise<FileFacts[]> {
  const file = path.join(cacheFolder(), FOLDER, `${kind}-${digest.replace(':', '-')}`);
  try {
    return v.parse(Entry, JSON.parse(readHead(file, ENTRY_BYTES_MAX).toString()));
  } catch {
    const facts = await scan();
    store(file, facts);
    return facts;
  }
}

function store(file: string, facts: readonly FileFacts[]): void {
  try {
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    writeFileSync(file, JSON.stringify(facts));
  } catch {
    // Without a writable cache, the next check reads the layer again.
  }
}
