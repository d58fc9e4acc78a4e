import { expect, test, vi } from 'vitest';

import { publishImages } from '../../src/operations/images/push-images.ts';

vi.mock('../../src/swarm/images/catalog.ts', async (original) => ({ ...(await original()), updateCatalog: vi.fn() }));

const image = { name: 'web', digest: `sha256:${'a'.repeat(64)}`, bytes: 1, pushedAt: 0 };
const ws = { signal: new AbortController().signal, during: (_kind, _title, _total, act) => act() };

/** `lags` has, for each manager, the number of syncs that miss the image. Returns the managers that have it. */
async function publish(lags: Record<string, number>) {
  const holders = new Set();
  const stores = Object.entries(lags).map(([manager, lag]) => {
    let syncs = 0;
    const status = async () => {
      if (++syncs > lag) holders.add(manager);
      return { complete: holders.has(manager) ? [image.digest] : [], bytes: 0 };
    };
    return { manager, status };
  });
  await publishImages(ws, { census: async () => ({ voters: stores }) }, stores, [image]);
  return [...holders].sort();
}

test('a follower that applies the catalog late has the image when the push returns', async () => {
  expect(await publish({ mg0: 0, mg1: 0, mg2: 2 })).toEqual(['mg0', 'mg1', 'mg2']);
});

test.concurrent('two copies are enough if the third manager cannot make one', async () => {
  expect(await publish({ mg0: 0, mg1: 0, mg2: Infinity })).toEqual(['mg0', 'mg1']);
});

test.concurrent('one copy is not enough', async () => {
  await expect(publish({ mg0: 0, mg1: Infinity, mg2: Infinity })).rejects.toMatchObject({ code: 'partly' });
});
