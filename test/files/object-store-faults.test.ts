/** The errors that S3 documents, from a server on loopback. Waiting takes no real time. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';

import { bucketFiles } from '../../src/files/file-store.ts';
import { ObjectStore } from '../../src/files/object-store.ts';
import { abortUploads, getStream, putStream } from '../../src/files/object-streams.ts';
import { StoreClient } from '../../src/operations/store/store-client.ts';

const LARGE = Buffer.alloc(8 * 1024 * 1024 + 1);
const error = (status, code, message = '') => [
  status,
  `<Error><Code>${code}</Code><Message>${message}</Message></Error>`,
];
const listing = (content) => `<ListBucketResult>${content}</ListBucketResult>`;

/** `answer` gets a request such as `POST uploadId`, and returns a status and a body, or nothing for success. */
async function storeWith(answer, signal = new AbortController().signal) {
  const seen = [];
  let now = 0;
  const server = createServer(async (request, response) => {
    await buffer(request);
    seen.push(`${request.method} ${/\?([\w-]+)/.exec(request.url)?.[1] ?? request.headers.range ?? ''}`.trim());
    const [status, body] = answer(seen.at(-1), { now, response }) ?? [200, '<UploadId>u</UploadId>'];
    if (!response.headersSent) response.writeHead(status, { etag: 'e' }).end(body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const place = { bucket: 'safe', endpoint: `http://127.0.0.1:${server.address().port}`, region: 'r' };
  const pace = { now: () => now, sleep: async (ms) => void (now += ms) };
  return { seen, store: new ObjectStore(place, { id: 'a', secret: 'b' }, signal, { pace }) };
}

test.each([
  ['POST uploads', error(503, 'SlowDown'), 300_000],
  ['PUT partNumber', error(400, 'RequestTimeout'), 1],
  ['POST uploadId', error(503, 'SlowDown'), 300_000],
  ['POST uploadId', error(200, 'InternalError'), 300_000],
])('an upload survives when %s gets %j for %i ms', async (failing, reply, ms) => {
  const { store, seen } = await storeWith((request, { now }) => (request === failing && now < ms ? reply : null));
  await putStream(store, 'a', [LARGE], 0);
  expect([seen.length > 4, seen.at(-1)]).toEqual([true, 'POST uploadId']);
});

test('a full store fails at once, and the upload is aborted', async () => {
  const { store, seen } = await storeWith((request) =>
    request === 'PUT partNumber' ? error(507, 'XMinioStorageFull') : null,
  );
  await expect(putStream(store, 'a', [LARGE], 0)).rejects.toMatchObject({ code: 'disk' });
  expect(seen).toEqual(['POST uploads', 'PUT partNumber', 'DELETE uploadId']);
});

test('an interrupted upload is aborted', async () => {
  const stop = new AbortController();
  const { store, seen } = await storeWith(
    (request) => (request === 'PUT partNumber' ? stop.abort() : null),
    stop.signal,
  );
  await expect(putStream(store, 'a', [LARGE], 0)).rejects.toMatchObject({ code: 'interrupted' });
  expect(seen.at(-1)).toBe('DELETE uploadId');
});

test('only old uploads under the prefix are aborted', async () => {
  const upload = (key, year) =>
    `<Upload><Key>${key}</Key><UploadId>u</UploadId><Initiated>${year}-01-01T00:00:00Z</Initiated></Upload>`;
  const { store, seen } = await storeWith(() => [
    200,
    upload('own/a', 2020) + upload('own/b', 2040) + upload('other/c', 2020),
  ]);
  await abortUploads(store, 'own/', Date.UTC(2030, 0));
  expect(seen).toEqual(['GET uploads', 'DELETE uploadId']);
});

test('a download resumes where it broke off', async () => {
  let first;
  const { store, seen } = await storeWith((request, { response }) => {
    if (request !== 'GET') return [206, 'def'];
    (first = response).writeHead(200, { 'content-length': 6 }).write('abc');
  });
  let text = '';
  for await (const chunk of getStream(store, 'a')) {
    text += chunk;
    first.destroy();
  }
  expect([text, seen]).toEqual(['abcdef', ['GET', 'GET bytes=3-']]);
});

test('a list without an end is a failure: its first pages lack the newest backups', async () => {
  const { store } = await storeWith(() => [200, listing('<NextContinuationToken>again</NextContinuationToken>')]);
  await expect(store.list('shop/')).rejects.toThrow('s3://safe/shop/ does not end');
});

const page = (name, isTruncated) =>
  listing(`<IsTruncated>${isTruncated}</IsTruncated><Contents><Key>${name}</Key></Contents>`);

test('a truncated page without a token continues with a marker', async () => {
  const { store } = await storeWith((_request, { response }) => {
    const name = { a: 'b', b: 'c' }[/marker=(\w)/.exec(response.req.url)?.[1]] ?? 'a';
    return [200, page(name, name !== 'c')];
  });
  expect(await store.list('')).toEqual(['a', 'b', 'c']);
});

test.each([
  ['ignores the marker', page('a', true), 'does not end'],
  ['cuts off the document', page('a', false).slice(0, -10), 'complete listing'],
  ['returns a web page', '<html></html>', 'complete listing'],
])('a listing fails if the store %s', async (_what, body, message) => {
  const { store } = await storeWith(() => [200, body]);
  await expect(store.list('')).rejects.toThrow(message);
});

test.each([
  [error(403, 'AccessDenied', 'Cannot upload files, storage cap exceeded.'), 'disk', 'is full'],
  [error(403, 'AccessDenied', 'Forbidden: Bucket size quota is reached'), 'disk', 'is full'],
  [error(403, 'AccessDenied', 'Transaction cap exceeded'), 'failed', 'Transaction cap'],
  [error(409, 'ObjectLockedByBucketPolicy'), 'failed', 'bucket lock'],
  [error(403, 'RetentionPolicyNotMet'), 'failed', 'retention policy'],
])('names the cause of %j', async (reply, code, message) => {
  const { store } = await storeWith(() => reply);
  await expect(store.put('a', Buffer.from('a'))).rejects.toMatchObject({
    code,
    message: expect.stringContaining(message),
  });
});

test('deleting a missing object succeeds, unless the bucket is missing', async () => {
  const codes = ['NoSuchKey', 'NoSuchBucket'];
  const { store } = await storeWith(() => error(404, codes.shift()));
  await store.remove('a');
  await expect(store.remove('a')).rejects.toThrow('NoSuchBucket');
});

test.each([
  ['its own bytes', 'mine', true],
  ["another writer's", 'theirs', false],
])('a conditional write whose reply was lost finds %s', async (_what, stored, isCreated) => {
  const puts = [error(500, 'InternalError'), error(412, 'PreconditionFailed')];
  const { store } = await storeWith((request) => (request === 'PUT' ? puts.shift() : [200, stored]));
  expect(await store.create('name', Buffer.from('mine'))).toBe(isCreated);
});

test('a conditional write is retried after a conflict with a concurrent one', async () => {
  const replies = [error(409, 'ConditionalRequestConflict')];
  const { store, seen } = await storeWith(() => replies.shift());
  expect(await store.create('name', Buffer.from('mine'))).toBe(true);
  expect(seen).toEqual(['PUT', 'PUT']);
});

test('a service that rejects conditional writes cannot hold a store', async () => {
  const { store } = await storeWith(() => error(501, 'NotImplemented', 'A header is not implemented'));
  const client = new StoreClient(bucketFiles(store, '', 's3://safe'), 'shop');
  await expect(client.requireExclusiveWrites()).rejects.toMatchObject({
    code: 'refused',
    message: expect.stringContaining('If-None-Match'),
  });
});
