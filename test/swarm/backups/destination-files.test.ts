/** What belt reads and writes in a destination besides backups: damage markers, and other clusters' folders. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { directoryFiles } from '../../../src/files/file-store.ts';
import { readBackupCatalog } from '../../../src/swarm/backups/catalog.ts';
import { clusterFolders, describeClusters } from '../../../src/swarm/backups/clusters.ts';
import { markDamage, unmarkRepaired } from '../../../src/swarm/backups/damage-markers.ts';

let folder;
let store;

beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), 'belt-destination-'));
  store = directoryFiles(folder, new AbortController().signal);
});
afterEach(() => rmSync(folder, { recursive: true }));

describe('a damage marker', () => {
  const place = 'volumes/shop';
  const damage = [{ place, why: 'volumes/shop/data/aa has the wrong checksum', isMissing: false }];
  const markers = async () => (await store.list('damaged')).map(({ name }) => `damaged/${name}`);

  test.each([
    ['is removed once its file is whole again', 'volumes/shop/data/aa', [], true],
    ['stays while its file is damaged', 'volumes/shop/data/aa', damage, false],
    ["stays when only another backup's files were read", 'volumes/shop/data/bb', [], false],
  ])('%s', async (_case, file, found, isRemoved) => {
    await markDamage(store, damage);
    const listed = await markers();

    expect(await unmarkRepaired(store, new Set(listed), [{ place, file }], found)).toBe(isRemoved);
    expect([listed, await markers()]).toEqual([['damaged/volumes_shop'], isRemoved ? [] : listed]);
  });
});

describe('the clusters in a destination', () => {
  const folderOf = (digit) => `cluster-${digit.repeat(32)}`;
  const manifest = (cluster) => Buffer.from(JSON.stringify({ content: { cluster } }));

  test('are named after their newest manifest, if it has a valid name', async () => {
    await store.put(`${folderOf('a')}/catalog/1.json`, manifest('old'));
    await store.put(`${folderOf('a')}/catalog/2.json`, manifest('shop'));
    await store.put(`${folderOf('b')}/catalog/1.json`, manifest('$(reboot)'));
    await store.put(`${folderOf('c')}/catalog/1.json`, Buffer.alloc(9 * 1024 * 1024));
    await store.put('photos/1.jpg', Buffer.from('other data'));

    expect((await describeClusters(store, await clusterFolders(store))).split(', ')).toEqual([
      `${folder}/${folderOf('a')} (cluster shop)`,
      `${folder}/${folderOf('b')}`,
      `${folder}/${folderOf('c')}`,
    ]);
  });
});

test.each([
  ['small manifests at once', 100, 40],
  ['large manifests a few at a time', 100_000, 8],
])('the catalog reads %s', async (_case, bytes, together) => {
  for (let second = 10; second < 50; second += 1)
    await store.put(`catalog/20300101-0000${second}.json`, Buffer.alloc(bytes));

  const reads = { open: 0, most: 0 };
  async function* read(...args) {
    reads.open += 1;
    reads.most = Math.max(reads.most, reads.open);
    yield* store.read(...args);
    reads.open -= 1;
  }

  const { unreadable } = await readBackupCatalog({ store: { ...store, read }, keys: {} });
  expect([unreadable.length, reads.most]).toEqual([40, together]);
});
