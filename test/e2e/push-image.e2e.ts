/** The export of an image through `docker push`, on this computer's engine. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';

import { inspectLocalImage, memoryBlob } from '../../src/operations/engines/local-image.ts';
import { openPushEndpoint } from '../../src/operations/engines/push-endpoint.ts';
import { saveLocalImage } from '../../src/operations/engines/save-image.ts';
import { sh, skipReason } from './stage.ts';

function temporaryFolder() {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-push-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

test.skipIf(skipReason !== null)('Docker sends only the layers that the cluster lacks', async () => {
  const cwd = temporaryFolder();
  const ports = { cwd, env: process.env, signal: AbortSignal.timeout(180_000) };
  const name = `belt-push-test-${randomBytes(4).toString('hex')}`;
  const built = [];
  onTestFinished(() => sh('docker', ['rmi', '-f', ...built]));
  writeFileSync(path.join(cwd, 'Dockerfile'), 'FROM scratch\nCOPY base /base\nCOPY line /line\n');
  writeFileSync(path.join(cwd, 'base'), randomBytes(12 << 20));

  async function exportWith(line, stored) {
    writeFileSync(path.join(cwd, 'line'), line);
    built.push((await sh('docker', ['build', '-qt', name, cwd])).stdout.trim());
    const image = await inspectLocalImage(ports, name);
    return saveLocalImage(ports, name, [image], { isStored: async (digest) => stored.includes(digest) });
  }
  const skippedIn = ({ blobs }) => blobs.filter(({ load }) => load !== undefined);

  using first = await exportWith('1', []);
  const [, base] = first.blobs;
  expect(base.mediaType, 'only a push compresses the layers of the classic store').toMatch(/gzip$/);

  using second = await exportWith('2', [base.digest]);
  const [skipped, ...others] = skippedIn(second);
  expect([skipped.digest, skipped.size, others]).toEqual([base.digest, base.size, []]);
  await skipped.load();
  expect(memoryBlob(await buffer(skipped.open())).digest, 'a skipped layer on demand').toBe(base.digest);

  using forAnotherCluster = await exportWith('3', []);
  expect(skippedIn(forAnotherCluster)).toEqual([]);
  expect(await inspectLocalImage(ports, name)).toMatchObject({ RepoTags: [`${name}:latest`], RepoDigests: [] });
});

test('the endpoint accepts one repository, verifies blobs, limits their size, and serves none', async () => {
  const options = { folder: temporaryFolder(), bytesMax: 100, sizeIfKnown: async () => null };
  await using endpoint = await openPushEndpoint(options);
  const [host, name] = endpoint.repository.split('/');
  const send = (method, target, body) => fetch(`http://${host}${target}`, { method, body });
  async function upload(content, digest) {
    const { headers } = await send('POST', `/v2/${name}/blobs/uploads/`);
    return (await send('PUT', `${headers.get('location')}?digest=${digest}`, content)).status;
  }

  const { digest } = memoryBlob(Buffer.from('layer'));
  expect((await send('POST', '/v2/other/blobs/uploads/')).status).toBe(404);
  expect([await upload('forged', digest), await upload('layer', digest)]).toEqual([400, 201]);
  expect((await send('GET', `/v2/${name}/blobs/${digest}`)).status).toBe(404);

  await upload('x'.repeat(200), digest).catch(() => undefined);
  await expect.poll(() => endpoint.failure()?.message).toContain('larger than its image');
});
