import type { Duplex } from 'node:stream';

/** Bytes. With 22 of overhead, it fits the buffer left from the handshake. More would make Node.js keep 16 KB extra. */
const CHUNK_BYTES = 2_560;

/** Writes small records. Node.js keeps a buffer of each connection's largest write, hundreds of MB over thousands. */
export function writeInChunks(socket: Duplex): void {
  const write = socket._write.bind(socket);
  socket._write = (bytes: Buffer, encoding, done) => {
    const from = (at: number): void =>
      write(bytes.subarray(at, at + CHUNK_BYTES), encoding, (error) => {
        if (error != null || at + CHUNK_BYTES >= bytes.length) done(error);
        else from(at + CHUNK_BYTES);
      });
    from(0);
  };
  socket._writev = (chunks, done) =>
    socket._write(Buffer.concat(chunks.map(({ chunk }) => chunk as Buffer)), 'buffer' as BufferEncoding, done);
}
