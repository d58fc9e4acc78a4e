import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { packTar } from 'modern-tar';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

import { commandZone } from '../../../src/operations/dns/providers/command.ts';
import { manifestBlob, memoryBlob } from '../../../src/operations/engines/local-image.ts';
import { protectProject } from '../../../src/operations/keys/ignore-files.ts';
import { refuseImageWithKeys } from '../../../src/operations/keys/local-images.ts';
import { containsKey, readOwnKeys } from '../../../src/operations/keys/own-keys.ts';
import { rememberSecret } from '../../../src/operations/keys/portable-secrets.ts';
import { screenLocalFiles } from '../../../src/operations/keys/stack-files.ts';
import { project } from './project.ts';

let own;
let ws;
beforeEach(async () => {
  own = await project();
  ws = { ...own.ws, choice: {}, cluster: () => ({ files: { folder: own.at('ops/.belt/shop') } }) };
  vi.stubEnv('XDG_CACHE_HOME', own.at('cache'));
});
afterEach(() => vi.unstubAllEnvs());

const siteKey = () =>
  generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'sec1', format: 'pem' });

async function checkImageWith(body) {
  const layer = memoryBlob(await packTar([{ header: { name: 'app/copy', size: Buffer.byteLength(body) }, body }]));
  const config = memoryBlob(Buffer.from('{}'));
  await refuseImageWithKeys(ws, 'web', [config, layer, manifestBlob(config, [layer])]);
}

test.each([
  [
    'an unapplied cluster file',
    () => writeFileSync(own.at('ops/belt.cluster.yml'), '\ufeffproxy:\r\n  key: tls/site.key\r\n'),
  ],
  [
    "a colleague's setting",
    () => writeFileSync(own.at('ops/.belt/shop/facts.json'), '{"facts":{"proxy":{"value":{"key":"tls/site.key"}}}}'),
  ],
  ['belt proxy config', (key) => rememberSecret(ws, 'site', key, own.at('ops/tls/site.key'))],
])("a site's key from %s stays out of images, but a service may get it", async (_source, declare) => {
  const key = siteKey();
  mkdirSync(own.at('ops/tls'));
  writeFileSync(own.at('ops/tls/site.key'), key);
  declare(key);

  protectProject(ws);
  expect(readFileSync(own.at('ops/.dockerignore'), 'utf8')).toContain('tls/site.key');
  await expect(checkImageWith(key)).rejects.toMatchObject({ code: 'refused' });
  await checkImageWith(siteKey());

  const mounted = [{ path: 'site.key' }];
  expect(containsKey(key, readOwnKeys(ws.home))).toBe(false);
  expect(screenLocalFiles(ws.home, own.at('ops/tls'), mounted)).toBe(mounted);
});

test.each([
  ['logs', `AGE-SECRET-KEY-1${'Q'.repeat(58)}`],
  ['token', `belt1_${'a-B_'.repeat(400)}`],
  ['invitation', `BELT_INVITATION=${'ab'.repeat(24)}`],
])('an image with a printed secret (%s) is refused', async (kind, secret) => {
  const file = `runcmd: ["${secret} sh"]\n`;
  await checkImageWith(file);

  rememberSecret(ws, kind, secret);
  await expect(checkImageWith(file)).rejects.toMatchObject({ code: 'refused' });
  expect(readFileSync(own.at('ops/.belt/shop/secret-digests.json'), 'utf8')).not.toContain(secret.slice(-30));
});

test.each([
  ['fails', 'set -x; false "Authorization: Bearer $DNS_KEY"'],
  ['prints an invalid record', 'echo "Authorization: Bearer $DNS_KEY"'],
])('a DNS script that %s does not reveal its variables', async (_case, body) => {
  const env = { DNS_KEY: `s3cr3t${'x'.repeat(100)}` };
  const zone = commandZone({ zone: 'example.test', script: `#!/bin/sh\n${body}\n`, env, signal: ws.signal });
  await expect(zone.list()).rejects.toThrow(/Bearer \[redacted\]/);
});
