import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { createServer, type TLSSocket } from 'node:tls';

import { afterEach, expect, test } from 'vitest';

import { createAuthority, signKey } from '../../../src/certs/authority.ts';
import { newKey } from '../../../src/certs/csr.ts';
import { serveEngineSocket } from '../../../src/workspace/access/engine-socket.ts';
import { socketName } from '../../../src/workspace/access/engine-route.ts';

const CLUSTER = 'a'.repeat(32);
const authority = createAuthority(CLUSTER, Date.now());
const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const end of cleanups.splice(0)) await end();
});

function identity(role: 'operator' | 'machine', name: string) {
  const { pem, publicKey } = newKey();
  const hosts = role === 'machine' ? [name] : [];
  const facts = { cluster: CLUSTER, role, name };
  return { key: pem, cert: signKey(authority, publicKey, facts, { nowMs: Date.now(), hosts }).certificate };
}

/** A fake engine that echoes the request with the client's name. */
async function engine(name: string): Promise<number> {
  const options = { ...identity('machine', name), ca: authority.certificate, requestCert: true, allowHalfOpen: true };
  const server = createServer(options, (socket: TLSSocket) => {
    const who = socket.getPeerCertificate().subject.CN;
    socket.on('error', () => undefined);
    // Consuming the socket as a plain stream would close both directions.
    void text(socket.iterator({ destroyOnReturn: false })).then((received) => socket.end(`${who}: ${received}`));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  cleanups.push(() => server.close());
  return (server.address() as AddressInfo).port;
}

async function request(
  port: number,
  machine: string,
  idleMs = 60_000,
  isRevoked = () => false,
): Promise<{ response: string; socketExists: boolean }> {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-socket-'));
  const stop = new AbortController();
  const socket = path.join(folder, 'engine');
  const served = serveEngineSocket({
    open: async () => connect({ port, host: '127.0.0.1', allowHalfOpen: true }),
    machine,
    credentials: { ...identity('operator', 'alice'), roots: [authority.certificate], clusterId: CLUSTER },
    isRevoked,
    path: socket,
    idleMs,
    signal: stop.signal,
  });
  const client = connect({ path: socket, allowHalfOpen: true });
  client.on('error', () => undefined).end('hello');
  const response = await text(client).catch(() => '');
  if (idleMs > 1_000) stop.abort();
  await served;
  const socketExists = existsSync(socket);
  rmSync(folder, { recursive: true });
  return { response, socketExists };
}

test('forwards a request with the operator’s certificate, and returns the response after a half-close', async () => {
  expect(await request(await engine('mg0'), 'mg0')).toEqual({ response: 'alice: hello', socketExists: false });
});

test('sends nothing to a different machine of the cluster', async () => {
  expect((await request(await engine('mg1'), 'mg0')).response).toBe('');
});

test('sends nothing to a revoked node, even if a bastion forwards to it', async () => {
  expect((await request(await engine('mg0'), 'mg0', 60_000, () => true)).response).toBe('');
});

test('machines whose long names share a prefix get distinct sockets', () => {
  const names = ['a', 'b'].map((end) => socketName(CLUSTER, `${'web-frontend-production-eu-west-1'}${end}`));
  expect(new Set(names).size).toBe(2);
  expect(names.every(({ length }) => length <= 40)).toBe(true);
  expect(socketName(CLUSTER, 'mg0')).toBe('aaaaaaaa-mg0');
});

test('closes the socket when it is idle', async () => {
  expect((await request(await engine('mg0'), 'mg0', 20)).socketExists).toBe(false);
});
