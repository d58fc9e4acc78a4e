/**
 * One restic repository in a destination, served with restic's REST protocol. The client is a node, so every request
 * is checked: it reaches no other repository, and only a `prune` session deletes or replaces anything.
 */
import { hash } from 'node:crypto';

import type { FileStore } from '../../files/file-store.ts';
import type { Chunks } from '../../files/object-streams.ts';

export type RepositoryAccess = 'read' | 'append' | 'prune';

export interface RestRequest {
  readonly method: string;
  readonly path: string;
  readonly range?: string | undefined;
  readonly body: Chunks;
}

export interface RestReply {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string | number>>;
  readonly body?: Chunks;
}

/** Sizes by path. Every file but `config` is named after its SHA-256. */
export type RepositoryFiles = ReadonlyMap<string, number>;

const ROUTE = /^\/(?:config|(data|index|keys|locks|snapshots)\/([0-9a-f]{64})?)$/;
const FILE = /^(config|(data\/[0-9a-f]{2}|index|keys|snapshots)\/[0-9a-f]{64})$/;
/** A pack has about 8 MB, but the listing of one huge directory is never split. */
const FILE_BYTES = { usual: 17 * 1024 * 1024, max: 256 * 1024 * 1024, lock: 4096 } as const;
const LOCKS_MAX = 16;

/** Upload buffers are reused, because the garbage collector frees them too late for a small manager. */
const spareBuffers: WeakRef<Buffer>[] = [];

export class Repository {
  readonly store: FileStore;
  readonly files: Map<string, number>;
  /** The files that were written through this object, oldest first. */
  readonly added: string[] = [];
  /** Belt runs one writer at a time, so restic's locks stay in memory, where a crash leaves none behind. */
  readonly locks = new Map<string, Buffer>();
  readonly #writing = new Set<string>();

  constructor(store: FileStore, files: RepositoryFiles) {
    [this.store, this.files] = [store, new Map(files)];
  }

  static async open(store: FileStore): Promise<Repository> {
    const listed = (await store.list('', true)).filter(({ name }) => FILE.test(name));
    return new Repository(store, new Map(listed.map(({ name, bytes }) => [name, bytes])));
  }

  get addedBytes(): number {
    return this.added.reduce((sum, file) => sum + (this.files.get(file) ?? 0), 0);
  }

  async remove(file: string): Promise<void> {
    await this.store.remove(file);
    this.files.delete(file);
  }

  /** Rejects only if the destination fails. */
  async answer({ method, path, range, body }: RestRequest, access: RepositoryAccess): Promise<RestReply> {
    if (method === 'POST' && path === '/?create=true') return { status: access === 'read' ? 403 : 200 };
    const [route, type, id] = ROUTE.exec(path) ?? [];
    if (route === undefined) return { status: 404 };
    if (type !== undefined && id === undefined) return method === 'GET' ? this.#list(type) : { status: 403 };
    const file = type === 'data' ? `data/${id?.slice(0, 2)}/${id}` : path.slice(1);
    if (method === 'GET' || method === 'HEAD') return this.#read(file, range, method === 'GET');
    if (type === 'locks') return this.#changeLock(file, method === 'POST' ? body : null);
    if (method === 'DELETE' && access === 'prune' && (type === 'data' || type === 'index')) {
      await this.remove(file);
      return { status: 200 };
    }
    const isFixed =
      (type === undefined || type === 'keys') && (this.files.has('config') || this.#writing.has('config'));
    if (method !== 'POST' || access === 'read' || isFixed) return { status: 403 };
    return { status: await this.#write(file, id, body) };
  }

  #list(type: string): RestReply {
    const sizes =
      type === 'locks' ? [...this.locks].map(([file, { length }]) => [file, length] as const) : [...this.files];
    const entries = sizes.flatMap(([file, size]) =>
      file.startsWith(`${type}/`) ? { name: file.slice(-64), size } : [],
    );
    return {
      status: 200,
      headers: { 'content-type': 'application/vnd.x.restic.rest.v2' },
      body: [Buffer.from(JSON.stringify(entries))],
    };
  }

  #read(file: string, range: string | undefined, hasBody: boolean): RestReply {
    const lock = this.locks.get(file);
    const size = lock?.length ?? this.files.get(file);
    if (size === undefined) return { status: 404 };
    const [, from = 0, to] = /^bytes=(\d+)-(\d+)?$/.exec(range ?? '') ?? [];
    const [start, end] = [Number(from), Math.min(Number(to ?? size), size - 1)];
    if (start > end) return { status: 416 };
    const headers = { 'content-length': end - start + 1 };
    if (!hasBody) return { status: 200, headers };
    const body = lock === undefined ? this.store.read(file, { start, end }) : [lock.subarray(start, end + 1)];
    return { status: range === undefined ? 200 : 206, headers, body };
  }

  async #changeLock(file: string, body: Chunks | null): Promise<RestReply> {
    this.locks.delete(file);
    if (body === null) return { status: 200 };
    const content = await collect(body, Buffer.alloc(FILE_BYTES.lock), FILE_BYTES.lock);
    if (content === null || this.locks.size >= LOCKS_MAX) return { status: 413 };
    this.locks.set(file, content);
    return { status: 200 };
  }

  async #write(file: string, id: string | undefined, body: Chunks): Promise<number> {
    const buffer = spareBuffers.pop()?.deref() ?? Buffer.allocUnsafeSlow(FILE_BYTES.usual);
    this.#writing.add(file);
    try {
      const content = await collect(body, buffer, FILE_BYTES.max);
      if (content === null) return 413;
      const sha256 = hash('sha256', content);
      if (sha256 !== (id ?? sha256)) return 400;
      if (this.files.has(file)) return 200;
      await this.store.put(file, content, sha256);
      this.files.set(file, content.length);
      this.added.push(file);
      return 200;
    } finally {
      this.#writing.delete(file);
      spareBuffers.push(new WeakRef(buffer));
    }
  }
}

/** Reads `body` into `initial`, or into a larger buffer. Null if it has more than `bytesMax`. */
async function collect(body: Chunks, initial: Buffer, bytesMax: number): Promise<Buffer | null> {
  let [buffer, length] = [initial, 0];
  for await (const chunk of body) {
    const end = length + chunk.length;
    if (end > bytesMax) return null;
    if (end > buffer.length) buffer = Buffer.concat([buffer], Math.min(bytesMax, 2 * end));
    buffer.set(chunk, length);
    length = end;
  }
  return buffer.subarray(0, length);
}
