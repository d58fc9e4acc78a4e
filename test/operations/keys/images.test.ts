import { gzipSync, zstdCompressSync } from 'node:zlib';
import { Readable } from 'node:stream';
import { packTar } from 'modern-tar';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

import { manifestBlob, memoryBlob } from '../../../src/operations/engines/local-image.ts';
import { refuseImageWithKeys } from '../../../src/operations/keys/local-images.ts';
import { readOwnKeys } from '../../../src/operations/keys/own-keys.ts';
import { scanBlob } from '../../../src/operations/keys/scan-blob.ts';
import { warnOfStoredKeys } from '../../../src/operations/keys/stored-images.ts';
import { findKeyFiles, kindsToReplace } from '../../../src/planning/images/key-files.ts';
import { generateSshKeyPair } from '../../../src/ssh/key-pair.ts';
import { project } from './project.ts';

let own;
beforeEach(async () => {
  own = await project();
  vi.stubEnv('XDG_CACHE_HOME', own.at('cache'));
});
afterEach(() => vi.unstubAllEnvs());

const tar = (files) =>
  packTar(Object.entries(files).map(([name, body]) => ({ header: { name, size: body.length }, body })));
const layer = async (files) => memoryBlob(await tar(files));
function check(layers, settings = {}) {
  const config = memoryBlob(Buffer.from(JSON.stringify(settings)));
  return refuseImageWithKeys(own.ws, 'web', [config, ...layers, manifestBlob(config, layers)]);
}
const refusal = (text) => ({ code: 'refused', message: expect.stringContaining(text) });

test.each([
  '.belt/other/ssh_key',
  'app/.belt/other/ca.key.next',
  'app/.belt/other/config.yml',
  'app/.belt/other/docker/key.pem',
  'app/.belt/_backups/old-1234/backup.key',
  `${'long/'.repeat(60)}.belt/other/operator.key`,
])('refuses any cluster folder by the path %s', async (name) => {
  await expect(check([await layer({ [name]: 'x' }), await layer({ '.wh.app': '' })])).rejects.toMatchObject(
    refusal(name),
  );
});

test('refuses a renamed cluster folder', async () => {
  await expect(check([await layer({ 'alice/state.json': '{}', 'alice/operator.key': 'x' })])).rejects.toMatchObject(
    refusal('alice/operator.key'),
  );
});

test.each(['ssh_key', 'ca.key', 'operator.key', 'backup.key'])('refuses the content of %s anywhere', async (name) => {
  const key = own.key(name);
  for (const copy of [key, key.replaceAll('\n', '\r\n    '), JSON.stringify({ key }), await tar({ key })])
    await expect(check([await layer({ copy })])).rejects.toMatchObject(refusal('/copy'));
  await expect(check([], { config: { Env: [`KEY=${key}`] } })).rejects.toMatchObject(refusal('ENV'));
});

test.each([
  ['plain', Buffer.from],
  ['gzip', gzipSync],
  ['zstd', zstdCompressSync],
])('finds a key across the chunks of a %s layer', async (_name, compress) => {
  const bytes = compress(await tar({ copy: own.key('ssh_key') }));
  const open = () => Readable.from([...bytes].map((byte) => Buffer.of(byte)));
  await expect(check([{ ...memoryBlob(bytes), open }])).rejects.toMatchObject(refusal('/copy'));
});

test('refuses a damaged layer each time', async () => {
  const damaged = memoryBlob(gzipSync(await tar({ a: 'a' })).subarray(0, 30));
  await expect(check([damaged])).rejects.toMatchObject(refusal('Failed to check'));
  await expect(check([damaged])).rejects.toMatchObject(refusal('Failed to check'));
});

test("accepts an application's own keys and public files, and warns about a possible export", async () => {
  await check([
    await layer({
      'tls/ca.key': generateSshKeyPair('app').privateKey,
      'tls/state.json': '{}',
      '.belt/hooks/config.yml': 'x',
      '.belt/shop/ssh_key.pub': own.key('ssh_key.pub'),
      bob: 'age-encryption.org/v1\n-> X25519',
    }),
  ]);
  expect(own.told).toEqual([expect.stringMatching(/^keys_at_risk.*"\/bob"/)]);
});

test('reads a layer once, and still compares it with later keys', async () => {
  const { privateKey } = generateSshKeyPair('later');
  const base = await layer({ later: privateKey });
  const open = vi.fn(base.open);
  await check([{ ...base, open }, await layer({ page: '1' })]);

  own.write('ops/.belt/staging/ssh_key', privateKey);
  await expect(check([{ ...base, open }, await layer({ page: '2' })])).rejects.toMatchObject(refusal('/later'));
  expect(open).toHaveBeenCalledOnce();
});

test('a recovery continues if a stored image cannot be checked', async () => {
  await warnOfStoredKeys(own.ws, { census: async () => ({ reachable: [] }) }, [
    { name: 'web', digest: `sha256:${'a'.repeat(64)}` },
  ]);
  expect(own.told).toEqual([expect.stringMatching(/Failed to check.*web.*belt doctor/)]);
});

test('names each leaked key until it is rotated', async () => {
  const leaked = await layer(
    Object.fromEntries(['ssh_key', 'ca.key', 'operator.key'].map((name) => [`.belt/shop/${name}`, own.key(name)])),
  );
  const facts = await scanBlob(leaked.open(), own.ws.signal);
  const due = (keys = readOwnKeys(own.ws.home)) => kindsToReplace(findKeyFiles(facts, keys), keys, 'shop');
  const next = await project();
  const replace = (name) => own.write(`ops/.belt/shop/${name}`, next.key(name));
  expect(due()).toEqual(['ssh', 'ca', 'operator']);

  own.write('ops/.belt/shop/ssh_key.retired', own.key('ssh_key'));
  replace('ssh_key');
  replace('operator.key');
  expect(due()).toEqual(['ca', 'operator']);

  replace('ca.key');
  expect(due()).toEqual([]);
  // A directory without the keys cannot know of the rotation.
  expect(due(new Map())).toEqual(['ssh', 'ca', 'operator']);
});

test('a backup key is recognized outside its folder, also after it was replaced', () => {
  const file = (path, keys) => ({ path, keys, isEncrypted: false });
  const files = [file('/www/old-backup.key', ['digest']), file('/docs/backup.key.md', [])];
  expect(findKeyFiles(files, new Map())).toEqual([{ path: '/www/old-backup.key', kind: 'backup', cluster: null }]);
});

test.each([
  ['a copy', {}, 'PASSWORD=live', true],
  ['an earlier version', {}, 'PASSWORD=old', true],
  ['a copy from before the file was ignored', { '.dockerignore': '**/.env' }, 'PASSWORD=live', true],
  ['a copy through an exception for its directory', { '.dockerignore': '*\n!api' }, 'PASSWORD=live', true],
  ['a copy with its own exception', { 'api/.dockerignore': '!.env' }, 'PASSWORD=live', false],
  ['a file that the build wrote', { '.dockerignore': '**/.env' }, 'PASSWORD=', false],
])('an env file in an image: %s', async (_what, files, content, isRefused) => {
  for (const [name, text] of Object.entries({ 'api/.env': 'PASSWORD=live', ...files })) own.write(`ops/${name}`, text);
  const checked = check([await layer({ 'app/.env': content })]);

  if (isRefused) await expect(checked).rejects.toMatchObject(refusal('"api/.env"'));
  else await expect(checked).resolves.toBeUndefined();
});
