/**
 * Threat: work that costs the caller nothing. A one-byte TLS record is processed like any other, even after belt has
 * stopped reading. Regression: there was no limit on such records.
 */
import { once } from 'node:events';
import { connect, type TLSSocket } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';

import { rejectConnection } from '../../src/swarm-agent/transport/admission.ts';
import { ALPN } from '../../src/swarm-agent/transport/listener.ts';
import type { PeerRole } from '../../src/swarm-agent/transport/tls-identity.ts';
import { testPki } from '../swarm-agent/transport/pki.ts';
import { HOST, startCallListener } from './call-listener.ts';

const pki = testPki();

/** Sends `count` one-byte records. Returns why the agent disconnected, or `read` if it read them all. */
async function afterRecords(role: PeerRole, count: number, call: (socket: TLSSocket) => void): Promise<string> {
  const { promise: outcome, resolve } = Promise.withResolvers<string>();
  const port = await startCallListener(pki, (socket) => call(socket.on('end', () => resolve('read'))), resolve);
  const { key, cert } = pki.issue(role, 'x1');
  const options = { host: HOST, port, key, cert, rejectUnauthorized: false, allowHalfOpen: true };
  const client = connect({ ...options, ALPNProtocols: [ALPN.call] }).on('error', () => undefined);
  onTestFinished(() => void client.destroy());
  await once(client, 'secureConnect');
  for (let sent = 0; sent < count && !client.destroyed; sent += 1) await new Promise((done) => client.write('x', done));
  client.end();
  return outcome;
}

const read = (socket: TLSSocket) => socket.resume();

test.each([
  ['a worker with an active connection', 'worker', read],
  ['a reader with a paused connection', 'reader', (socket: TLSSocket) => socket.pause()],
  ['a machine that is being rejected', 'machine', (socket: TLSSocket) => rejectConnection(socket, 'no', 60_000)],
] as const)('%s is disconnected for a flood of records', async (_who, role, call) => {
  expect(await afterRecords(role, 2_100, call)).toBe(`${HOST}: ${role}/x1 sent too many TLS records`);
});

test.each([
  ['worker', 600],
  ['manager', 2_100],
  ['operator', 2_100],
] as const)('a caller with role %s may send a burst of %i records', async (role, count) => {
  expect(await afterRecords(role, count, read)).toBe('read');
});
