/** The REST protocol through which a node reaches its repository. */
import { hash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { directoryFiles } from '../../../src/files/file-store.ts';
import { Repository } from '../../../src/swarm/backups/repository.ts';

const idOf = (content) => hash('sha256', content);
const PACK = `/data/${idOf('0123456789')}`;

let folder;
let repository;

async function send(method, url, { body = '', access = 'append', range } = {}) {
  const reply = await repository.answer({ method, path: url, range, body: [Buffer.from(body)] }, access);
  return { ...reply, text: Buffer.concat(await Array.fromAsync(reply.body ?? [])).toString() };
}

const statusOf = async (...request) => (await send(...request)).status;

beforeEach(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'belt-repository-'));
  repository = await Repository.open(directoryFiles(folder, new AbortController().signal));
  await send('POST', PACK, { body: '0123456789' });
});

afterEach(() => rmSync(folder, { recursive: true }));

test.each([
  [undefined, 200, '0123456789'],
  ['bytes=2-4', 206, '234'],
  ['bytes=9-', 206, '9'],
  ['bytes=8-99', 206, '89'],
  ['bytes=10-', 416, ''],
])('serves the range %s', async (range, status, text) => {
  const reply = await send('GET', PACK, { range });
  expect(reply).toMatchObject({ status, text });
  expect(reply.headers?.['content-length'] ?? 0).toBe(text.length);
});

test('stores a file once, and only under its checksum', async () => {
  expect(await statusOf('POST', PACK, { body: '0123456789' })).toBe(200);
  expect(await statusOf('POST', `/data/${idOf('other')}`, { body: 'forged' })).toBe(400);

  expect(repository.addedBytes).toBe(10);
  expect(JSON.parse((await send('GET', '/data/')).text)).toEqual([{ name: idOf('0123456789'), size: 10 }]);
  expect(await send('HEAD', PACK)).toMatchObject({ status: 200, text: '', headers: { 'content-length': 10 } });
});

test('stores a file that is larger than a usual pack', async () => {
  const body = Buffer.alloc(18 * 2 ** 20, 'x');
  expect(await statusOf('POST', `/data/${idOf(body)}`, { body })).toBe(200);
  expect(repository.addedBytes).toBe(10 + body.length);
});

test('only a prune deletes, and never a key or snapshot', async () => {
  const snapshot = `/snapshots/${idOf('snapshot')}`;
  await send('POST', snapshot, { body: 'snapshot' });

  expect(await statusOf('DELETE', PACK)).toBe(403);
  expect(await statusOf('DELETE', snapshot, { access: 'prune' })).toBe(403);
  expect(await statusOf('DELETE', '/data/', { access: 'prune' })).toBe(403);
  expect(await statusOf('DELETE', PACK, { access: 'prune' })).toBe(200);
  expect(await statusOf('GET', PACK)).toBe(404);
});

test('a reader creates nothing, and the keys are fixed once the configuration exists', async () => {
  expect(await statusOf('POST', '/?create=true', { access: 'read' })).toBe(403);
  expect(await statusOf('POST', '/config', { body: 'config', access: 'read' })).toBe(403);
  expect(await statusOf('POST', '/?create=true')).toBe(200);
  expect(await statusOf('POST', '/config', { body: 'config' })).toBe(200);

  expect(await statusOf('POST', '/config', { body: 'other' })).toBe(403);
  expect(await statusOf('POST', `/keys/${idOf('key')}`, { body: 'key' })).toBe(403);
});

test('keeps a bounded number of small locks in memory', async () => {
  const lock = (at) => `/locks/${idOf(String(at))}`;
  expect(await statusOf('POST', lock(0), { body: 'x'.repeat(4097) })).toBe(413);
  for (let at = 0; at < 16; at += 1) expect(await statusOf('POST', lock(at), { body: 'lock' })).toBe(200);
  expect(await statusOf('POST', lock(16), { body: 'lock' })).toBe(413);

  expect((await send('GET', lock(0))).text).toBe('lock');
  expect(await statusOf('DELETE', lock(0))).toBe(200);
  expect(JSON.parse((await send('GET', '/locks/')).text)).toHaveLength(15);
  expect(repository.files.size).toBe(1);
});
