/** A bucket in another region, with Object Lock, as S3 answers for it. */
import { createHash } from 'node:crypto';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { ObjectStore } from '../../src/files/object-store.ts';

let home = 'eu-west-1';
let requests = 0;
const server = createServer(async (request, response) => {
  requests += 1;
  const body = await buffer(request);
  if (!request.headers.authorization.includes('/eu-west-1/s3/'))
    return response
      .writeHead(301, { 'x-amz-bucket-region': home })
      .end('<Error><Code>PermanentRedirect</Code></Error>');
  if (request.method === 'PUT' && request.headers['content-md5'] !== createHash('md5').update(body).digest('base64'))
    return response.writeHead(400).end('<Error><Code>InvalidRequest</Code></Error>');
  response.end('<ListBucketResult><Contents><Key>a.age</Key></Contents></ListBucketResult>');
});
beforeAll(() => new Promise((resolve) => server.listen(0, '127.0.0.1', resolve)));
afterAll(() => server.close());

const store = (region) =>
  new ObjectStore(
    { bucket: 'safe', endpoint: `http://127.0.0.1:${server.address().port}`, region },
    { id: 'a', secret: 'b' },
    new AbortController().signal,
  );

test('a bucket with Object Lock accepts a backup', async () => {
  await expect(store('eu-west-1').put('a.age', Buffer.from('backup'))).resolves.toBeUndefined();
});

test('the region that the store names is used from then on', async () => {
  const wrong = store('us-east-1');
  requests = 0;
  expect([await wrong.list(''), await wrong.list(''), requests]).toEqual([['a.age'], ['a.age'], 3]);
});

test.each(['ap-south-1', 'evil.example/'])('a redirect to %s that leads nowhere is an error', async (region) => {
  home = region;
  await expect(store('us-east-1').list('')).rejects.toThrow('PermanentRedirect');
});
