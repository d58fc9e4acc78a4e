/** Saves stored images from managers whose copies may be damaged, into a real directory with real encryption. */
import { hash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { generateX25519Identity } from 'age-encryption';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

import { directoryFiles } from '../../../src/files/file-store.ts';
import { savedLayers, saveImages } from '../../../src/operations/backup/data/image-layers.ts';
import { writerKeysOf } from '../../../src/swarm/backups/keys.ts';

vi.mock('../../../src/swarm/images/catalog.ts', async (original) => ({
  ...(await original()),
  readCatalog: async ({ images }) => images,
  imageStores: async ({ stores }) => stores,
}));

const digestOf = (content) => `sha256:${hash('sha256', content)}`;
const blob = (content) => ({ mediaType: 'blob', digest: digestOf(content), size: content.length });
const manifestOf = (...layers) =>
  JSON.stringify({ schemaVersion: 2, config: blob('config'), layers: layers.map(blob) });

const WEB = manifestOf('base', 'web');
const API = manifestOf('base', 'api');
const IMAGES = [
  { name: 'web', digest: digestOf(WEB) },
  { name: 'api', digest: digestOf(API) },
];
const CONTENTS = ['config', 'base', 'web', WEB, 'api', API];

/** `damage` maps a content to what the manager has instead. */
function manager(name, damage = {}) {
  const read = (digest) => {
    const content = CONTENTS.find((one) => digestOf(one) === digest);
    return Buffer.from(damage[content] ?? content);
  };
  return {
    manager: name,
    download: async (digest) => read(digest),
    async *stream(digest) {
      yield read(digest);
    },
  };
}

let folder;
let destination;

async function save(stores, { id = 'first', entries = [], isFull = false } = {}) {
  const draft = { missing: [], addedBytes: 0 };
  const ws = { signal: new AbortController().signal };
  const nodes = { swarm: { images: IMAGES, stores } };
  const run = { ws, nodes, id, destination, draft, isFull, catalog: { entries }, report: () => undefined };
  return { ...(await saveImages(run)), ...draft };
}

beforeEach(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'belt-layers-'));
  const key = await generateX25519Identity();
  const store = directoryFiles(folder, new AbortController().signal);
  destination = { store, keys: await writerKeysOf(key), identities: { file: 'key', keys: [key] } };
});

afterEach(() => rmSync(folder, { recursive: true }));

test('saves each layer once, and reads it back', async () => {
  const { images, layers, missing, addedBytes } = await save([manager('mg0')]);
  const read = async ({ open }) => Buffer.concat(await open().toArray()).toString();

  expect([images, missing]).toEqual([IMAGES, []]);
  expect(await Promise.all(savedLayers(destination, layers).map(read))).toEqual(CONTENTS);
  expect(addedBytes).toBe(layers.reduce((sum, { bytes }) => sum + bytes, 0));
});

test('uploads only the layers that earlier backups lack or have damaged', async () => {
  const { layers } = await save([manager('mg0')]);
  const entries = [{ manifest: { layers }, damage: new Map([[layers[1].file, 'missing']]) }];
  const uploaded = async (options) =>
    (await save([manager('mg0')], { id: 'second', entries, ...options })).layers.flatMap(({ file, digest }) =>
      file.endsWith('-second.age') ? digest : [],
    );

  expect(await uploaded()).toEqual([digestOf('base')]);
  expect(await uploaded({ isFull: true })).toEqual(CONTENTS.map(digestOf));
});

test.each([
  ['a damaged layer', { web: 'wob' }, 'is damaged'],
  ['an oversized layer', { web: 'web and more' }, 'is damaged'],
  ['a damaged manifest', { [WEB]: '{}' }, 'has no intact copy'],
])('takes %s from another manager, or reports the image', async (_, damage, why) => {
  expect(await save([manager('mg0', damage), manager('mg1')])).toMatchObject({ images: IMAGES, missing: [] });
  expect(await save([manager('mg1'), manager('mg0', damage)])).toMatchObject({ images: IMAGES, missing: [] });

  expect(await save([manager('mg0', damage)])).toMatchObject({
    images: [IMAGES[1]],
    missing: [{ part: 'images', name: 'web', why: expect.stringContaining(why) }],
  });
});

test('reports every image if no manager answers', async () => {
  expect((await save([])).missing.map(({ name }) => name)).toEqual(['web', 'api']);
});
