/** One input stream, delivered in full to any number of readers that start at different times. */
import { randomUUID } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Readable } from 'node:stream';

const CHUNK_BYTES = 256 * 1024;

/** Reads only as far as the fastest reader, so unread endless input is free. Buffers in an unlinked temporary file. */
export class SharedInput implements AsyncDisposable {
  readonly #source: Readable;
  readonly #chunks: AsyncIterator<Buffer>;
  #file: FileHandle | null = null;
  #size = 0;
  #ended = false;
  #reading: Promise<void> | null = null;

  constructor(source: Readable) {
    this.#source = source;
    this.#chunks = source[Symbol.asyncIterator]();
  }

  /** The whole input from its start. Throws if the source or the temporary file fails. */
  async *read(): AsyncGenerator<Buffer> {
    for (let position = 0; ;) {
      while (position === this.#size && !this.#ended) {
        this.#reading ??= this.#readMore();
        await this.#reading;
      }
      if (this.#file === null || position === this.#size) return;
      const buffer = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, this.#size - position));
      const { bytesRead } = await this.#file.read(buffer, 0, buffer.length, position);
      position += bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  }

  /** A failure stays in `#reading`, so that every reader gets it instead of a truncated input. */
  async #readMore(): Promise<void> {
    const next = await this.#chunks.next();
    if (next.done === true) this.#ended = true;
    else {
      this.#file ??= await openUnlinked();
      await this.#file.appendFile(next.value);
      this.#size += next.value.length;
    }
    this.#reading = null;
  }

  /** Stops reading, so that an input that is still open does not keep the process alive. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#source.destroy();
    await this.#reading?.catch(() => undefined);
    await this.#file?.close();
  }
}

async function openUnlinked(): Promise<FileHandle> {
  const name = path.join(tmpdir(), `belt-input-${randomUUID()}`);
  const file = await open(name, 'ax+', 0o600);
  await unlink(name);
  return file;
}
