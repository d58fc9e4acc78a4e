import { createHash } from 'node:crypto';
import * as v from 'valibot';
import { expect, test } from 'vitest';

import { readCatalog, updateCatalog } from '../../../src/swarm/images/catalog.ts';
import { IMAGE_PAGES, ImageCatalog, StoredImage } from '../../../src/swarm-agent/protocol/images.ts';
import { JOURNAL_CALLS } from '../../../src/swarm-agent/protocol/journal-calls.ts';
import { readPagedRecord, readRecord } from '../../../src/swarm-agent/store/operator-records.ts';

function managers() {
  const settings = new Map();
  const cluster = async (call, params) => {
    const { name, text, revision } = v.parse(JOURNAL_CALLS[call].params, params);
    if (call === 'notes.write') settings.set(`note/${name}`, { value: text, revision: revision + 1 });
    const note = settings.get(`note/${name}`);
    return { text: note?.value ?? null, revision: note?.revision ?? 0 };
  };
  return { cluster, tables: { settings } };
}

const digestOf = (text) => `sha256:${createHash('sha256').update(text).digest('hex')}`;
const IMAGES = Array.from({ length: 9_000 }, (_, at) => ({
  name: `stack${at % 300}-web`,
  id: digestOf(`id${at}`),
  digest: digestOf(`${at}`),
  bytes: 1e8,
  pushedAt: at,
}));

test('holds ten releases of 300 stacks with three images each, and the managers read the same list', async () => {
  const swarm = managers();
  await updateCatalog(swarm, () => IMAGES.slice(0, 160));
  expect(readRecord(swarm, 'images', ImageCatalog).images).toEqual(IMAGES.slice(0, 160));
  await updateCatalog(swarm, (listed) => [...listed, ...IMAGES.slice(160, 8_000)]);
  await updateCatalog(swarm, (listed) => [...listed.slice(100), ...IMAGES.slice(8_000)]);
  expect(await readCatalog(swarm)).toEqual(IMAGES.slice(100));
  expect(readPagedRecord(swarm, IMAGE_PAGES, StoredImage).toSorted((a, b) => a.pushedAt - b.pushedAt)).toEqual(
    IMAGES.slice(100),
  );
  expect(readRecord(swarm, 'images', ImageCatalog)).toBeNull();
});
