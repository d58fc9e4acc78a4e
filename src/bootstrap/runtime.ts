/**
 * The Node.js for machines that cannot download it (runtime-program.ts), packed once per operator and named by its
 * checksum. On `local` it is a link, and nothing is packed.
 */
import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream, existsSync } from 'node:fs';
import { mkdir, readFile, rename, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import zlib from 'node:zlib';
import * as v from 'valibot';

import { replaceFile, temporaryName } from '../files/atomic-file.ts';
import { cacheFolder } from '../files/user-folders.ts';
import { requireOwnFolder } from '../files/own-folder.ts';
import type { Facts } from './facts.ts';
import { type FailedDownload, findRuntime, prepareCache } from './runtime-program.ts';

/** zstd is smaller than gzip and about four times as fast in both directions, but not every machine can unpack it. */
export type ArchiveFormat = 'gz' | 'zst';

/** A packed runtime. */
export interface RuntimeArchive {
  readonly format: ArchiveFormat;
  readonly path: string;
  readonly bytes: number;
  /** The size of the program in it, bytes. */
  readonly size: number;
  /** SHA-256 of the archive: what a transfer is checked by. */
  readonly archiveSha256: string;
  /** SHA-256 of the program in it: what a machine's runtime is compared by. */
  readonly sha256: string;
  /** Set if the program is a substitute for the pinned runtime. */
  readonly failedDownload?: FailedDownload | undefined;
}

const Packed = v.object({
  source: v.string(),
  size: v.number(),
  mtimeMs: v.number(),
  bytes: v.number(),
  archiveSha256: v.string(),
  sha256: v.string(),
});

/**
 * A copy of the agent's file that no later build replaces: what machines of this host are linked to, so that they share
 * its compiled code too.
 */
export async function keptAgent(path: string, sha256: string): Promise<string> {
  const kept = join(cacheFolder(), `agent-${sha256.slice(0, 16)}`, 'belt-agent.mjs');
  await mkdir(dirname(kept), { recursive: true, mode: 0o700 });
  requireOwnFolder(dirname(kept));
  // That it is there says nothing of what is in it.
  if (!existsSync(kept) || (await digestOf(kept)) !== sha256) await replaceFile(kept, await readFile(path));
  return kept;
}

export type ArchiveTarget = Pick<Facts, 'arch' | 'hasZstd'>;

const packing = new Map<string, Promise<RuntimeArchive>>();

/**
 * The packed runtime for an architecture; packed at the first call on this computer (some seconds) and kept in the
 * user's cache.
 */
export function runtimeArchive({ arch, hasZstd }: ArchiveTarget, onFetch?: () => void): Promise<RuntimeArchive> {
  const format = hasZstd ? 'zst' : 'gz';
  const name = `node-${arch}.${format}`;
  const known =
    packing.get(name) ??
    findRuntime(arch, onFetch).then(async ({ program, failedDownload }) => ({
      ...(await pack(program, name, format)),
      failedDownload,
    }));
  packing.set(name, known);
  return known;
}

const digests = new Map<string, Promise<string>>();

/** The program's SHA-256. It packs nothing, because a machine from a prepared image requires no archive. */
export function runtimeDigest(arch: string): Promise<string> {
  const digest = digests.get(arch) ?? findRuntime(arch).then(({ program }) => programDigest(program, arch));
  digests.set(arch, digest);
  return digest;
}

async function programDigest(program: string, arch: string): Promise<string> {
  for (const format of ['zst', 'gz']) {
    const known = await readPacked(join(await prepareCache(), `node-${arch}.${format}.json`), program);
    if (known !== null) return known.sha256;
  }
  return digestOf(program);
}

async function pack(program: string, name: string, format: ArchiveFormat): Promise<RuntimeArchive> {
  const path = join(await prepareCache(), name);
  const { size, mtimeMs } = await stat(program);
  const known = await readPacked(`${path}.json`, program);
  if (known !== null && existsSync(path) && (await digestOf(path)) === known.archiveSha256)
    return { format, path, ...known };
  const aside = temporaryName(path);
  try {
    const compress = format === 'zst' ? zlib.createZstdCompress() : zlib.createGzip({ level: 6 });
    const sha256 = digestOf(program);
    await pipeline(createReadStream(program), compress, createWriteStream(aside, { flags: 'wx', mode: 0o600 }));
    const packed = {
      source: program,
      size,
      mtimeMs,
      bytes: (await stat(aside)).size,
      archiveSha256: await digestOf(aside),
      sha256: await sha256,
    };
    await rename(aside, path);
    await replaceFile(`${path}.json`, JSON.stringify(packed));
    return { format, path, ...packed };
  } finally {
    await rm(aside, { force: true });
  }
}

/** Returns null unless the record describes the program's current file. */
async function readPacked(path: string, program: string): Promise<v.InferOutput<typeof Packed> | null> {
  try {
    const known = v.parse(Packed, JSON.parse(await readFile(path, 'utf8')));
    const { size, mtimeMs } = await stat(program);
    return known.source === program && known.size === size && known.mtimeMs === mtimeMs ? known : null;
  } catch {
    return null;
  }
}

async function digestOf(path: string): Promise<string> {
  const hash = createHash('sha256');
  await pipeline(createReadStream(path), hash);
  return hash.digest('hex');
}
