import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';

import { BlobUploads } from '../../../src/swarm/images/blob-uploads.ts';

const blob = (digest, size = 1_000_000) => ({ digest, size, open: () => null });

/** A store whose uploads last until `end` settles. */
function slowStore(stored = []) {
  const begun = [];
  const end = Promise.withResolvers();
  const store = {
    has: async (digest) => stored.includes(digest),
    upload: (digest, size) => begun.push(digest) && end.promise.then(() => size),
  };
  return { begun, end, uploads: new BlobUploads(store, new AbortController().signal) };
}

test('a layer that two images share is sent once, and a stored one not at all', async () => {
  const { begun, end, uploads } = slowStore(['stored']);
  const sent = Promise.all(['base', 'stored', 'base'].map((digest) => uploads.ensure(blob(digest))));
  end.resolve();
  expect(await sent).toEqual([1_000_000, 0, 0]);
  expect(begun).toEqual(['base']);
});

test('the failure of a shared layer fails both images', async () => {
  const { end, uploads } = slowStore();
  const outcomes = Promise.allSettled([uploads.ensure(blob('base')), uploads.ensure(blob('base'))]);
  await nextTurn();
  end.reject(new Error('full'));
  expect((await outcomes).map(({ reason }) => reason?.message)).toEqual(['full', 'full']);
});

test('four large layers are sent at once, and manifests do not wait for them', async () => {
  const { begun, end, uploads } = slowStore();
  const blobs = [...[...'abcdef'].map((digest) => blob(digest)), blob('manifest', 500)];
  const sent = Promise.all(blobs.map((one) => uploads.ensure(one)));
  await nextTurn();
  expect(begun).toEqual([...'abcd', 'manifest']);

  end.resolve();
  await sent;
  expect(begun).toHaveLength(blobs.length);
});
