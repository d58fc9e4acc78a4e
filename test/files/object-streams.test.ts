import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ObjectStore } from '../../src/files/object-store.ts';
import { getStream, putStream } from '../../src/files/object-streams.ts';
import { motoFound, startMoto } from '../fakes/moto.ts';
import { startStoreProxy } from '../fakes/unavailable-store.ts';

describe.skipIf(!motoFound)('large objects on moto', () => {
  const MB = 1024 * 1024;
  const data = randomBytes(17 * MB);
  let moto;
  let proxy;
  let store;

  beforeAll(async () => {
    moto = await startMoto();
    proxy = await startStoreProxy(moto.url);
    await fetch(`${moto.url}/backups`, { method: 'PUT' });
    const place = { bucket: 'backups', endpoint: proxy.url, region: 'us-east-1' };
    store = new ObjectStore(place, { id: 'A', secret: 'b' }, new AbortController().signal);
  });

  afterAll(async () => {
    proxy?.close();
    await moto?.close();
  });

  function* chunksOf(bytes, onChunk = () => undefined) {
    for (let at = 0; at < bytes.length; at += 999_983) {
      onChunk(at);
      yield bytes.subarray(at, at + 999_983);
    }
  }

  const download = async (name) => Buffer.concat(await Array.fromAsync(getStream(store, name)));

  test.each([1, 8 * MB, 17 * MB])('%i bytes come back as they were sent', async (size) => {
    await putStream(store, `size-${size}`, chunksOf(data.subarray(0, size)), 0);
    expect((await download(`size-${size}`)).equals(data.subarray(0, size))).toBe(true);
  });

  test('a part that the store rejects once is sent again', async () => {
    let rejected = 0;
    const outage = (at) => {
      if (at < 9 * MB || rejected > 0) return;
      Object.defineProperty(proxy, 'isDown', { get: () => (rejected += 1) === 1 });
    };
    await putStream(store, 'retried', chunksOf(data, outage), 0);
    expect(rejected).toBeGreaterThan(1);
    expect((await download('retried')).equals(data)).toBe(true);
  });

  test('a source that fails leaves neither an object nor an unfinished upload', async () => {
    const fail = (at) => {
      if (at > 9 * MB) throw new Error('lost');
    };
    await expect(putStream(store, 'broken', chunksOf(data, fail), 0)).rejects.toThrow('lost');
    expect(await store.list('broken')).toEqual([]);
    expect(await (await fetch(`${moto.url}/backups?uploads`)).text()).not.toContain('broken');
  });
});
