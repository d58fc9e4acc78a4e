import { randomBytes } from 'node:crypto';
import { expect, test, vi } from 'vitest';

import { editStore, EMPTY_STORE } from '../../../src/planning/variables/store.ts';
import { checkStoreSize, openStore, writeStore } from '../../../src/swarm/stacks/variables.ts';

const KEY = Buffer.alloc(32);
vi.mock('../../../src/swarm/stacks/objects.ts', () => ({ secretNamingKey: async () => KEY }));

/** An imported file whose values have 1 KB each, and do not compress. */
function importOf(kilobytes) {
  const values = new Map(Array.from({ length: kilobytes }, (_, at) => [`V${at}`, randomBytes(768).toString('base64')]));
  const text = [...values].map((pair) => pair.join('=')).join('\n');
  const imported = { path: '.env', text, isRaw: false, follows: [], inherited: [], sources: ['.env'] };
  return editStore(EMPTY_STORE, { values, imported });
}

test.each([[100], [256]])('an import of %i KB fits into a config', async (kilobytes) => {
  const store = importOf(kilobytes);
  const configs = [];
  await writeStore({ engine: async ({ body }) => configs.push({ Spec: body }) }, [], 'shop', store);

  const content = Buffer.from(configs[0].Spec.Data, 'base64');
  expect(content.length).toBeLessThan(500 * 1024);
  expect(JSON.parse(content).version).toBe(2);
  expect(await openStore(configs, 'shop', async () => KEY)).toEqual(store);
});

test.each([400, 2_000])('an import of %i KB is refused', (kilobytes) => {
  expect(() => checkStoreSize('shop', importOf(kilobytes))).toThrow('would exceed 360 KB');
});
