/** TLS negotiation with peers that support more or fewer algorithms. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer, type SecureContextOptions } from 'node:tls';
import { expect, test } from 'vitest';

import { tlsSettings } from '../../src/certs/tls-settings.ts';
import { testPki } from '../swarm-agent/transport/pki.ts';

const [major = 0, minor = 0] = process.versions.openssl.split('.').map(Number);
const supportsHybrids = major > 3 || (major === 3 && minor >= 5);

const pki = testPki();

/** Returns the key exchange that a server and a client negotiate. */
async function negotiated(server: SecureContextOptions, client: SecureContextOptions): Promise<string | undefined> {
  const { key, cert } = pki.issue('manager', 'm1');
  const listener = createServer({ key, cert, ...server }, (socket) => socket.on('error', () => undefined));
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const { port } = listener.address() as AddressInfo;
  const socket = connect({ port, host: '127.0.0.1', rejectUnauthorized: false, ...client });
  await once(socket, 'secureConnect');
  const info = socket.getEphemeralKeyInfo() as { name?: string };
  socket.destroy();
  listener.close();
  return info.name;
}

test.each([
  ['both are belt', tlsSettings(), tlsSettings()],
  ['the server is an older agent', {}, tlsSettings()],
  ['the client is an older agent', tlsSettings(), {}],
])('negotiates a post-quantum key exchange if both sides support it: %s', async (_, server, client) => {
  expect(await negotiated(server, client)).toBe(supportsHybrids ? 'X25519MLKEM768' : 'X25519');
});

test('connects with peers that only support an older key exchange', async () => {
  expect(await negotiated(tlsSettings(), { ecdhCurve: 'P-256' })).toBe('prime256v1');
  expect(await negotiated({ ecdhCurve: 'X25519' }, tlsSettings())).toBe('X25519');
});
