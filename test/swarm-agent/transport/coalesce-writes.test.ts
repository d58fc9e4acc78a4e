/** Coalesces the small messages of one event loop turn into one ordered write, and calls each callback. */
import { Writable } from 'node:stream';
import { expect, test } from 'vitest';

import { coalesceWrites } from '../../../src/swarm-agent/transport/coalesce-writes.ts';

/** A socket that records each write. */
function recordingSocket() {
  const writes: string[] = [];
  const socket = new Writable({
    write: (chunk: Buffer, _encoding, done) => (writes.push(chunk.toString()), done()),
    writev: (chunks, done) => (writes.push(chunks.map(({ chunk }) => (chunk as Buffer).toString()).join('')), done()),
  });
  return { socket: socket as never, writes };
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test('coalesces the writes of one turn, including those after an await', async () => {
  const { socket, writes } = recordingSocket();
  const flushed: string[] = [];
  const answer = async (text: string): Promise<void> => {
    await Promise.resolve();
    coalesceWrites(socket, Buffer.from(text), () => flushed.push(text));
  };
  coalesceWrites(socket, Buffer.from('a'), () => flushed.push('a'));
  void answer('b');
  void answer('c');
  await turn();
  expect(writes).toEqual(['abc']);
  expect(flushed).toEqual(['a', 'b', 'c']);
  coalesceWrites(socket, Buffer.from('d'));
  await turn();
  expect(writes).toEqual(['abc', 'd']);
});

test('flushes pending writes when the connection ends', async () => {
  const { socket, writes } = recordingSocket();
  coalesceWrites(socket, Buffer.from('answer '));
  (socket as Writable).end(Buffer.from('goodbye'));
  await turn();
  expect(writes.join('')).toBe('answer goodbye');
});
