/** Objects that are too large for memory: multipart uploads and resumable downloads. */
import { BeltError, isBeltError } from '../errors.ts';
import type { ObjectStore } from './object-store.ts';
import { xmlValue } from './object-store-replies.ts';

/** The smallest part of a streamed object, and the number of parts to plan for (S3 allows 10,000). */
const PARTS = { bytes: 8 * 1024 * 1024, count: 8_000 } as const;
/** How long aborting an upload may take, ms. */
const ABORT_MS = 10_000;
/** How often in a row a download may break off without a byte. */
const STALLS_MAX = 5;

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface ByteRange {
  readonly start: number;
  /** Inclusive. */
  readonly end?: number | undefined;
}

/** Uploads an object of any size, and holds one part in memory. Nothing is stored if `chunks` throws. */
export async function putStream(
  store: ObjectStore,
  name: string,
  chunks: Chunks,
  expectedBytes: number,
): Promise<void> {
  const size = Math.max(PARTS.bytes, Math.ceil(expectedBytes / PARTS.count));
  let uploadId: string | undefined;
  let bytes = 0;
  const parts: string[] = [];
  try {
    for await (const body of inParts(chunks, size)) {
      if (uploadId === undefined && body.length < size) return await store.put(name, body);
      uploadId ??= xmlValue(
        String((await store.send({ method: 'POST', name, query: { uploads: '' } })).body),
        'UploadId',
      );
      const query = { partNumber: String(parts.length + 1), uploadId };
      const { headers } = await store.send({ method: 'PUT', name, query, body });
      parts.push(`<Part><PartNumber>${query.partNumber}</PartNumber><ETag>${headers.etag}</ETag></Part>`);
      bytes += body.length;
    }
    if (uploadId === undefined) return await store.put(name, new Uint8Array());
    const body = Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`);
    await store.send({ method: 'POST', name, query: { uploadId }, body }).catch(async (error: unknown) => {
      // An earlier attempt may have completed the upload, and only its reply was lost.
      if (!isBeltError(error) || error.reason !== 'not_found') throw error;
      if (Number((await store.send({ method: 'HEAD', name })).headers['content-length']) !== bytes) throw error;
    });
  } catch (error) {
    if (uploadId !== undefined)
      await store
        .detached(ABORT_MS)
        .send({ method: 'DELETE', name, query: { uploadId } })
        .catch(() => undefined);
    throw error;
  }
}

/** Aborts the uploads under `prefix` that began before `before` (ms since 1970). A killed process leaves those. */
export async function abortUploads(store: ObjectStore, prefix: string, before: number): Promise<void> {
  const list = async (query: Record<string, string>): Promise<string[]> =>
    String((await store.send({ method: 'GET', name: '', query })).body).match(/<Upload>.*?<\/Upload>/gs) ?? [];
  const own = await list({ uploads: '', prefix });
  // MinIO only accepts a whole key as the prefix.
  for (const upload of own.length > 0 ? own : await list({ uploads: '' })) {
    const name = xmlValue(upload, 'Key');
    if (name.startsWith(prefix) && Date.parse(xmlValue(upload, 'Initiated')) < before)
      await store.send({ method: 'DELETE', name, query: { uploadId: xmlValue(upload, 'UploadId') } });
  }
}

/** Downloads an object in one request, and resumes where a connection broke off. */
export async function* getStream(
  store: ObjectStore,
  name: string,
  { start, end }: ByteRange = { start: 0 },
): AsyncGenerator<Uint8Array> {
  const headers: Record<string, string> = {};
  for (let [offset, stalls] = [start, 0]; ; stalls += 1) {
    if (offset > 0 || end !== undefined) headers['range'] = `bytes=${offset}-${end ?? ''}`;
    const {
      stream,
      status,
      headers: { etag },
    } = await store.send({ method: 'GET', name, headers, streams: true });
    if (etag !== undefined) headers['if-match'] = etag;
    try {
      if (offset > 0 && status !== 206) throw new Error('the store ignores ranges');
      for await (const chunk of stream as AsyncIterable<Buffer>) {
        [offset, stalls] = [offset + chunk.length, 0];
        yield chunk;
      }
      return;
    } catch (cause) {
      stream?.destroy();
      if (stalls >= STALLS_MAX)
        throw new BeltError('failed', `Failed to download ${name}: ${(cause as Error).message}`, { cause });
    }
  }
}

/** Regroups chunks into parts of `size` bytes and a shorter last one. Each part is only valid until the next. */
async function* inParts(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>, size: number) {
  const part = Buffer.allocUnsafe(size);
  let length = 0;
  for await (const chunk of chunks)
    for (let at = 0; at < chunk.length;) {
      const slice = chunk.subarray(at, at + size - length);
      part.set(slice, length);
      [at, length] = [at + slice.length, (length + slice.length) % size];
      if (length === 0) yield part;
    }
  if (length > 0) yield part.subarray(0, length);
}
