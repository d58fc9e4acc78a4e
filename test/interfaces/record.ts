/**
 * Records the interfaces of a release: `bin/node test/interfaces/record.ts CHECKOUT COMMIT`. Run it once per release,
 * then add the commit to RELEASES. An existing record is never overwritten. The last part requires Docker Engine.
 */
import { existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { engineKeys } from './engine-keys.ts';
import { offlineKeys, WITH_AGENTS } from './json-keys.ts';
import { declaredSurface } from './surface.ts';

const [checkout, commit] = process.argv.slice(2);
if (commit === undefined) throw new Error('Usage: record.ts CHECKOUT COMMIT');
const parts = { declared: declaredSurface, json: offlineKeys, ...WITH_AGENTS, 'engine-json': engineKeys };
for (const [part, list] of Object.entries(parts)) {
  const file = new URL(`released/${commit}.${part}.txt`, import.meta.url);
  if (existsSync(file)) continue;
  const lines = [...new Set(await list(path.resolve(checkout)))].filter((line) => !line.endsWith('?')).sort();
  writeFileSync(file, `${lines.join('\n')}\n`, { flag: 'wx' });
}
