import { expect, test } from 'vitest';

import { readBounded } from '../../src/files/object-store.ts';

test('aborts an endless response without a length at the size limit', async () => {
  let sent = 0;
  let ended = false;
  const endless = new ReadableStream<Uint8Array>({
    pull: (stream) => {
      sent += 1;
      stream.enqueue(new Uint8Array(1000));
    },
    cancel: () => {
      ended = true;
    },
  });
  await expect(readBounded(new Response(endless), 10_000)).rejects.toThrow('response is too large');
  expect(sent).toBeLessThan(15);
  expect(ended).toBe(true);
});

test('reads a response of exactly the size limit', async () => {
  expect(Buffer.from(await readBounded(new Response('0123456789'), 10)).toString()).toBe('0123456789');
  expect(await readBounded(new Response(null), 10)).toHaveLength(0);
});
