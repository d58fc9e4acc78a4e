import { randomBytes } from 'node:crypto';
import { Duplex } from 'node:stream';
import { expect, test } from 'vitest';
import { writeInChunks } from '../../../src/swarm-agent/transport/write-in-chunks.ts';

function recorder(failsAt = Infinity): { readonly socket: Duplex; readonly written: Buffer[] } {
  const written: Buffer[] = [];
  const socket = new Duplex({
    read: () => undefined,
    write: (bytes: Buffer, _encoding, done) => {
      const error = written.push(bytes) > failsAt ? new Error('gone') : null;
      setImmediate(() => done(error));
    },
  });
  writeInChunks(socket);
  return { socket, written };
}

test('writes all bytes in order, in pieces that fit a small TLS record', async () => {
  const { socket, written } = recorder();
  const sent = [100, 50_000, 0, 4_096, 3, 40_000].map((length) => randomBytes(length));
  for (const bytes of sent) socket.write(bytes);
  await new Promise<void>((resolve) => socket.end(resolve));
  expect(Buffer.concat(written).equals(Buffer.concat(sent))).toBe(true);
  expect(Math.max(...written.map(({ length }) => length))).toBe(2_560);
});

test('stops writing after a connection error', async () => {
  const { socket, written } = recorder(2);
  const broken = new Promise((resolve) => socket.once('error', resolve));
  socket.write(randomBytes(100_000));
  expect(await broken).toMatchObject({ message: 'gone' });
  expect(written).toHaveLength(3);
});
