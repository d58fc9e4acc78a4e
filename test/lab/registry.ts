/** A minimal Docker registry that serves the lab's web server image as `web`. Usage: `registry.ts ADDRESS PORT`. */
import { createHash } from 'node:crypto';
import { createServer } from 'node:http';
import { gzipSync } from 'node:zlib';

import { connect } from '../../drivers/docker/driver.ts';
import { OPTIONS } from '../e2e/stage.ts';
import { webArchive } from './image.ts';

const TYPE = 'application/vnd.docker';
const digestOf = (bytes: Buffer): string => `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

// Avoid the host's busybox, which may be a release that crashes when it fetches a page.
const layer = await webArchive(connect(OPTIONS), OPTIONS, AbortSignal.timeout(30_000));
const packed = gzipSync(layer);
const config = json({
  architecture: process.arch === 'x64' ? 'amd64' : process.arch,
  os: 'linux',
  config: {},
  rootfs: { type: 'layers', diff_ids: [digestOf(layer)] },
});
const part = (mediaType: string, bytes: Buffer) => ({ mediaType, size: bytes.length, digest: digestOf(bytes) });
const manifest = json({
  schemaVersion: 2,
  mediaType: `${TYPE}.distribution.manifest.v2+json`,
  config: part(`${TYPE}.container.image.v1+json`, config),
  layers: [part(`${TYPE}.image.rootfs.diff.tar.gzip`, packed)],
});
const blobs = new Map([config, packed].map((bytes) => [digestOf(bytes), bytes]));

const [address = '', port = ''] = process.argv.slice(2);
createServer(({ method, url = '' }, reply) => {
  const name = url.split('/').at(-1) ?? '';
  const isManifest = /^\/v2\/web\/manifests\//.test(url);
  const bytes = url === '/v2/' ? json({}) : isManifest ? manifest : blobs.get(name);
  if (bytes === undefined) return void reply.writeHead(404).end();
  reply.writeHead(200, {
    'content-type': isManifest ? `${TYPE}.distribution.manifest.v2+json` : 'application/octet-stream',
    'content-length': bytes.length,
    'docker-content-digest': digestOf(bytes),
    'docker-distribution-api-version': 'registry/2.0',
  });
  reply.end(method === 'HEAD' ? undefined : bytes);
}).listen(Number(port), address);
