/** Reads an image's layer or configuration, and lists the files that may hold keys. */
import { createHash } from 'node:crypto';
import { pipeline, Readable } from 'node:stream';
import zlib from 'node:zlib';

import { type FileFacts, isEnvFile, kindOfName } from '../../planning/images/key-files.ts';
import { KEY_BYTES_MAX, keyDigests } from './key-digests.ts';

const LIMITS = { unpackedBytes: 200 * 1024 ** 3, files: 50_000, keysInFile: 50_000, pathLength: 1024 } as const;
const AGE_HEADER = 'age-encryption.org/v1\n';
const HEAD_BYTES = 512;

type Chunks = AsyncIterable<Uint8Array>;

async function scanFile(path: string, content: Chunks): Promise<FileFacts[]> {
  const keys = new Set<string>();
  let window = Buffer.alloc(0);
  let start = '';
  const hash = isEnvFile(path) ? createHash('sha256') : null;
  for await (const chunk of content) {
    hash?.update(chunk);
    // A key may begin in the previous chunk.
    window = Buffer.concat([window.subarray(-KEY_BYTES_MAX), chunk]);
    if (start.length < AGE_HEADER.length) start = window.toString('latin1', 0, AGE_HEADER.length);
    for (const digest of keyDigests(window)) keys.add(digest);
    if (keys.size > LIMITS.keysInFile) throw new Error(`a file has more than ${LIMITS.keysInFile} keys`);
  }

  const isEncrypted = start === AGE_HEADER;
  if (keys.size === 0 && !isEncrypted && kindOfName(path) === null && hash === null) return [];
  return [{ path: path.slice(-LIMITS.pathLength), keys: [...keys], isEncrypted, digest: hash?.digest('hex') }];
}

function decompressed(head: Buffer, content: Chunks): Chunks {
  const magic = head.toString('hex', 0, 3);
  if (magic !== '1f8b08' && magic !== '28b52f') return content;
  const create = magic === '1f8b08' ? zlib.createGunzip : zlib.createZstdDecompress;
  // An error of `content` reaches the reader through the destroyed stream.
  return pipeline(Readable.from(content), create({ chunkSize: 1 << 18 }), () => undefined);
}

async function scanArchive(content: Chunks, signal: AbortSignal): Promise<FileFacts[]> {
  async function* bounded(): Chunks {
    let bytes = 0;
    for await (const chunk of content) {
      signal.throwIfAborted();
      bytes += chunk.length;
      if (bytes > LIMITS.unpackedBytes) throw new Error('a layer is too large');
      yield chunk;
    }
  }

  const { createTarDecoder } = await import('modern-tar');
  const files: FileFacts[] = [];
  for await (const { header, body } of ReadableStream.from(bounded()).pipeThrough(createTarDecoder())) {
    const facts = await scanFile(header.name.replace(/^(\.?\/)*/, '/'), body);
    if (header.type !== 'directory' && header.type !== 'symlink') files.push(...facts);
    if (files.length > LIMITS.files) throw new Error(`a layer has more than ${LIMITS.files} possible key files`);
  }
  return files;
}

/** Rejects if the blob cannot be read to its end. */
export async function scanBlob(blob: Chunks, signal: AbortSignal): Promise<FileFacts[]> {
  const rest = blob[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  async function* whole(): Chunks {
    yield head;
    yield* { [Symbol.asyncIterator]: () => rest };
  }

  try {
    while (head.length < HEAD_BYTES) {
      const { done, value } = await rest.next();
      if (done) break;
      head = Buffer.concat([head, value]);
    }
    // The configuration has the image's variables and build arguments. Unlike a tar header, JSON has no NUL bytes.
    if (head.toString('latin1', 0, 1) === '{' && !head.includes(0)) return await scanFile('ENV or ARG', whole());
    return await scanArchive(decompressed(head, whole()), signal);
  } finally {
    await rest.return?.();
  }
}
