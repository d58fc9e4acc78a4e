/**
 * The entry point of the standalone binary, which is Node.js with the published package embedded. The first run unpacks
 * the package into the user's cache. When invoked as `node`, the binary acts as Node.js, so that local agents and
 * machines can run on it.
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';
import { getRawAsset } from 'node:sea';
import { gunzipSync } from 'node:zlib';
import { unpackTar } from 'modern-tar';

import { cacheFolder } from '../../src/files/user-folders.ts';
import { requireOwnFolder } from '../../src/files/own-folder.ts';
import { actAsNode } from './act-as-node.ts';

/** The first characters of the package's checksum. */
declare const BELT_PACKAGE: string;

async function runBelt(): Promise<void> {
  const folder = path.join(cacheFolder(), `package-${BELT_PACKAGE}`);
  if (!existsSync(folder)) await unpack(folder);
  requireOwnFolder(folder);
  const start = path.join(folder, 'dist/belt.cjs');
  process.argv[1] = start;
  createRequire(start)(start);
}

async function unpack(folder: string): Promise<void> {
  await mkdir(path.dirname(folder), { recursive: true, mode: 0o700 });
  const staging = await mkdtemp(`${folder}.`);
  for (const { header, data } of await unpackTar(gunzipSync(new Uint8Array(getRawAsset('package'))))) {
    const file = path.join(staging, path.relative('package', header.name));
    await mkdir(path.dirname(file), { recursive: true });
    if (data !== undefined) await writeFile(file, data);
  }
  // If two processes unpack concurrently, the first one's folder is kept. Both have the same files.
  await rename(staging, folder).catch(() => rm(staging, { recursive: true, force: true }));
}

const run = path.basename(process.argv0) === 'node' ? actAsNode(process.argv.slice(2)) : runBelt();
run.catch((error: unknown) => {
  console.error(`belt: ${(error as Error).message}`);
  process.exitCode = 1;
});
