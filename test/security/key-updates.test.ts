/**
 * Threat: work that costs the caller nothing. A TLS KeyUpdate has 27 bytes, costs the agent 25 µs, and is invisible to
 * belt's message limits. Regression: 3 MB of them from one worker blocked a manager for five seconds.
 */
import { createCipheriv, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { Duplex } from 'node:stream';
import { connect } from 'node:tls';
import { expect, test } from 'vitest';

import { ALPN } from '../../src/swarm-agent/transport/listener.ts';
import { testPki } from '../swarm-agent/transport/pki.ts';
import { HOST, startCallListener } from './call-listener.ts';

/** TLS record types, and a KeyUpdate that requests no update in return (RFC 8446, 5.1 and 4.6.3). */
const [HANDSHAKE, DATA] = [22, 23];
const KEY_UPDATE = Buffer.from([24, 0, 0, 1, 0]);

/** HKDF-Expand-Label (RFC 8446, 7.1) with SHA-384. */
function expand(secret: Buffer, label: string, length: number): Buffer {
  const info = [0, length, 6 + label.length, ...Buffer.from(`tls13 ${label}`), 0, 1];
  return createHmac('sha384', secret).update(Buffer.from(info)).digest().subarray(0, length);
}

/** Encrypts the first record for a TLS_AES_256_GCM_SHA384 traffic secret. */
function encryptRecord(secret: Buffer, type: number, content: Buffer): Buffer {
  const header = Buffer.from([DATA, 3, 3, 0, content.length + 17]);
  const cipher = createCipheriv('aes-256-gcm', expand(secret, 'key', 32), expand(secret, 'iv', 12)).setAAD(header);
  return Buffer.concat([header, cipher.update(Buffer.from([...content, type])), cipher.final(), cipher.getAuthTag()]);
}

/** Sends `count` key updates and a message as a worker. Returns the received text, or why the agent disconnected. */
async function afterUpdates(count: number): Promise<string> {
  const pki = testPki();
  const { promise: outcome, resolve } = Promise.withResolvers<string>();
  const admitted = Promise.withResolvers<void>();
  const port = await startCallListener(
    pki,
    (socket) => admitted.resolve(void socket.on('data', (chunk: Buffer) => resolve(chunk.toString()))),
    resolve,
  );
  const socket = connectTcp(port, HOST).on('error', () => undefined);
  const transport = new Duplex({
    read: () => undefined,
    write: (chunk, _encoding, done) => void socket.write(chunk, done),
  });
  socket.on('data', (chunk: Buffer) => transport.push(chunk));
  const { key, cert } = pki.issue('worker', 'w1');
  let secret: Buffer = Buffer.alloc(0);
  const client = connect({ socket: transport, key, cert, rejectUnauthorized: false, ALPNProtocols: [ALPN.call] });
  client.on('keylog', (line) => {
    const [label, , hex = ''] = line.toString().trim().split(' ');
    if (label === 'CLIENT_TRAFFIC_SECRET_0') secret = Buffer.from(hex, 'hex');
  });
  await Promise.all([once(client, 'secureConnect'), admitted.promise]);
  const updates = Array.from({ length: count }, () => {
    const record = encryptRecord(secret, HANDSHAKE, KEY_UPDATE);
    secret = expand(secret, 'traffic upd', secret.length);
    return record;
  });
  socket.write(Buffer.concat([...updates, encryptRecord(secret, DATA, Buffer.from('received'))]));
  return outcome;
}

test('disconnects a worker that floods key updates, and logs its address', async () => {
  expect(await afterUpdates(100)).toBe(`${HOST}: The peer sent too many TLS key updates`);
});

test('a caller may change its key a few times', async () => {
  expect(await afterUpdates(4)).toBe('received');
});
