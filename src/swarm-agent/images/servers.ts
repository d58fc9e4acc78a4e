/** The two HTTP interfaces of the image store: a manager's API, and the registry that each node's engine pulls from. */
import { createReadStream } from 'node:fs';
import { createServer, type IncomingMessage, type OutgoingHttpHeaders, type ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';

import { asBeltError, BeltError } from '../../errors.ts';
import { IMAGE_LIMITS, INDEX_TYPE, MANIFEST_TYPE } from '../protocol/images.ts';
import type { BlobStore } from './blob-store.ts';
import type { FetchBlob } from './fetch-blob.ts';
import type { Replica } from './replica.ts';

type Handler = (request: IncomingMessage, response: ServerResponse) => Promise<void>;
const STATUS: Readonly<Record<string, number>> = { bad_request: 400, forbidden: 403, disk: 507 };

/** Returns a function that serves HTTP on a connection. Errors use the format of Docker's registry API. */
function serve(handle: Handler): (socket: Duplex) => void {
  const server = createServer({ requestTimeout: 0 }, (request, response) => {
    handle(request, response).catch((error: unknown) => {
      const { code, message } = asBeltError(error);
      if (response.headersSent) response.destroy();
      else sendJson(response, STATUS[code] ?? 500, { errors: [{ code: 'UNKNOWN', message }] });
    });
  });
  server.setTimeout(IMAGE_LIMITS.idleMs);
  return (socket) => server.emit('connection', socket);
}

function sendJson(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
}

const notFound = (response: ServerResponse, code: string, message: string): void =>
  sendJson(response, 404, { errors: [{ code, message }] });

/** Sends a stored blob, from the offset that a resumed download asks for. Returns false if it is not stored. */
async function sendBlob(
  store: BlobStore,
  digest: string,
  request: IncomingMessage,
  response: ServerResponse,
  headers: OutgoingHttpHeaders = {},
): Promise<boolean> {
  const size = store.sizeOf(digest);
  if (size === null) return false;
  const offset = Number(/^bytes=(\d+)-$/.exec(request.headers.range ?? '')?.[1] ?? 0);
  const start = offset < size ? offset : 0;
  const range = start === 0 ? {} : { 'content-range': `bytes ${start}-${size - 1}/${size}` };
  response.writeHead(start === 0 ? 200 : 206, { ...headers, ...range, 'content-length': size - start });
  if (request.method === 'GET') store.served.add(digest);
  if (request.method === 'HEAD') response.end();
  else await pipeline(createReadStream(store.fileOf(digest), { start }), response);
  return true;
}

/** A manager's API. `mayWrite` is true for operators; nodes can only read blobs. */
export function managerApi(
  store: BlobStore,
  replica: Pick<Replica, 'sync' | 'status'>,
  now: () => number,
  mayWrite: boolean,
): (socket: Duplex) => void {
  return serve(async (request, response) => {
    // One request for each connection, so that a revoked certificate cannot keep using an open one.
    response.setHeader('connection', 'close');
    const [, digest] = /^\/blobs\/(sha256:[0-9a-f]{64})$/.exec(request.url ?? '') ?? [];
    const route = `${request.method} ${digest === undefined ? request.url : 'blob'}`;
    if (digest !== undefined && (route === 'GET blob' || route === 'HEAD blob')) {
      if (mayWrite) store.touch(digest, now());
      if (!(await sendBlob(store, digest, request, response))) notFound(response, 'BLOB_UNKNOWN', 'blob not found');
      return;
    }
    if (!mayWrite) throw new BeltError('forbidden', 'This request requires an operator certificate');
    if (digest !== undefined && route === 'PUT blob') {
      await receiveBlob(store, digest, request);
      return sendJson(response, 201, {});
    }
    if (route === 'POST /sync' || route === 'POST /prune') {
      // Copying from another manager sends no bytes on this connection. A relayed request has no socket timer.
      request.socket.setTimeout?.(0);
      await replica.sync(route === 'POST /prune');
    } else if (route !== 'GET /status') throw new BeltError('bad_request', 'Unknown request');
    sendJson(response, 200, await replica.status());
  });
}

/** The body is gzip-compressed for the operator's uplink. `x-blob-size` is its size after decompression. */
async function receiveBlob(store: BlobStore, digest: string, request: IncomingMessage): Promise<void> {
  const bytes = Number(request.headers['x-blob-size']);
  if (!Number.isSafeInteger(bytes) || bytes < 0) throw new BeltError('bad_request', 'Invalid blob size');
  const plain = request.pipe(createGunzip());
  request.once('error', (error) => plain.destroy(error));
  try {
    await store.write(digest, bytes, plain);
  } finally {
    // Closing with unread bytes would reset the connection before the client has read the error.
    if (!request.complete && !request.destroyed)
      await new Promise((resolve) => request.unpipe().resume().once('end', resolve).once('close', resolve));
  }
}

/** Engines tell an index from a manifest by the content type, so the blob is read first. */
async function sendManifest(source: AsyncIterable<Buffer>, digest: string, response: ServerResponse): Promise<void> {
  let body = Buffer.alloc(0);
  for await (const chunk of source) {
    body = Buffer.concat([body, chunk]);
    if (body.length > IMAGE_LIMITS.manifestBytes)
      return notFound(response, 'MANIFEST_UNKNOWN', 'The blob is not a manifest');
  }
  const type = body.includes(`"mediaType":"${INDEX_TYPE}"`) ? INDEX_TYPE : MANIFEST_TYPE;
  response
    .writeHead(200, { 'content-type': type, 'content-length': body.length, 'docker-content-digest': digest })
    .end(body);
}

/** The read-only part of Docker's registry API. Images are only served by digest. */
export function localRegistry(store: BlobStore, fetchBlob: FetchBlob): (socket: Duplex) => void {
  return serve(async (request, response) => {
    const {
      method,
      url = '',
      headers: { range },
    } = request;
    response.setHeader('docker-distribution-api-version', 'registry/2.0');
    if (method !== 'GET' && method !== 'HEAD')
      throw new BeltError('forbidden', 'This registry is read-only. Use belt image push.');
    if (url === '/v2/') return sendJson(response, 200, {});
    const [, kind, digest] = /^\/v2\/[a-z0-9._/-]+\/(manifests|blobs)\/(sha256:[0-9a-f]{64})$/.exec(url) ?? [];
    if (digest === undefined) return notFound(response, 'MANIFEST_UNKNOWN', 'Images must be pulled by digest');
    const missing = `No reachable manager has ${digest}. Check belt image ls.`;
    if (kind === 'manifests') {
      const send = (source: AsyncIterable<Buffer>): Promise<void> => sendManifest(source, digest, response);
      if (store.sizeOf(digest) !== null) await send(createReadStream(store.fileOf(digest)));
      else if (!(await fetchBlob(digest, { method: 'GET' }, send))) notFound(response, 'MANIFEST_UNKNOWN', missing);
      return;
    }
    const headers = { 'content-type': 'application/octet-stream', 'docker-content-digest': digest };
    if (await sendBlob(store, digest, request, response, headers)) return;
    const found = await fetchBlob(digest, { method, headers: range === undefined ? {} : { range } }, (source) => {
      for (const name of ['content-length', 'content-range'])
        if (source.headers[name] !== undefined) response.setHeader(name, source.headers[name]);
      return pipeline(source, response.writeHead(source.statusCode ?? 200, headers));
    });
    if (!found) notFound(response, 'BLOB_UNKNOWN', missing);
  });
}
