/** Blobs on a manager's disk. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { BlobStore } from '../../../src/swarm-agent/images/blob-store.ts';
import { Replica } from '../../../src/swarm-agent/images/replica.ts';
import { IMAGE_LIMITS, type ImageCatalog } from '../../../src/swarm-agent/protocol/images.ts';
import { blob } from './blob.ts';

let folder: string;
let store: BlobStore;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'belt-blobs-'));
  store = new BlobStore(folder);
});
afterEach(() => rmSync(folder, { recursive: true }));

const layer = blob('layer');
const unlisted = blob('unlisted');
const manifest = blob(JSON.stringify({ config: layer, layers: [] }));

test.each([
  ['other content', 5, 'other', 'bad_request'],
  ['fewer bytes than announced', 6, 'layer', 'bad_request'],
  ['more bytes than announced', 4, 'layer', 'bad_request'],
  ['a size above the limit', IMAGE_LIMITS.blobBytes + 1, 'layer', 'disk'],
])('%s is refused and leaves no file', async (_what, size, text, code) => {
  await expect(store.write(layer.digest, size, blob(text).stream())).rejects.toMatchObject({ code });
  expect(readdirSync(folder)).toEqual([]);
});

test.each<[string, string[] | null, number, boolean, boolean]>([
  ['is kept while an upload may need it', [manifest.digest], 59, false, true],
  ['is deleted after an hour', [manifest.digest], 61, false, false],
  ['is deleted at once by a prune', [manifest.digest], 1, true, false],
  ['is kept while the catalog is unknown', null, 61, true, true],
  ['is kept while a listed manifest is missing', [manifest.digest, blob('missing').digest], 61, true, true],
])('an unlisted blob %s', async (_what, listed, minutes, prune, isKept) => {
  const blobs = [manifest, layer, unlisted];
  for (const { digest, size, stream } of blobs) await store.write(digest, size, stream());
  await new Replica({
    store,
    fetchBlob: () => Promise.resolve(false),
    catalog: () => listed && ({ version: 1, images: listed.map((digest) => ({ digest })) } as ImageCatalog),
    now: () => Date.now() + minutes * 60_000,
    log: () => undefined,
  }).sync(prune);
  expect(blobs.map(({ digest }) => store.sizeOf(digest) !== null)).toEqual([true, true, isKept]);
});

function replicaOf(now = Date.now) {
  const fetchBlob = async (digest, _request, use) => {
    const { size, stream } = [manifest, layer].find((one) => one.digest === digest);
    await use(Object.assign(stream(), { headers: { 'content-length': size } }));
    return true;
  };
  return new Replica({ store, fetchBlob, catalog: () => ({ images: [manifest] }), now, log: () => undefined });
}

test.each([
  ['layer', 'a day', layer],
  ['layer', 'a download', layer],
  ['manifest', 'a day', manifest],
])('a damaged %s of the right size is copied again after %s', async (_kind, after, { digest, size }) => {
  let now = Date.now();
  const replica = replicaOf(() => now);
  await replica.sync();
  await replica.sync();
  const intact = readFileSync(store.fileOf(digest), 'utf8');
  writeFileSync(store.fileOf(digest), 'x'.repeat(size));
  if (after === 'a day') now += 86_400_000;
  else store.served.add(digest);
  await replica.sync();
  expect(readFileSync(store.fileOf(digest), 'utf8')).toBe(intact);
});

test('a manager that is short of disk copies the manifest, and can then be pruned', async () => {
  await store.write(unlisted.digest, unlisted.size, unlisted.stream());
  store = new BlobStore(folder, Number.MAX_SAFE_INTEGER);
  await replicaOf(() => Date.now() + 1000).sync(true);
  expect([manifest, layer, unlisted].map(({ digest }) => store.sizeOf(digest))).toEqual([manifest.size, null, null]);
});
