/** A reader's certificate grants read access only. It cannot serve, and older agents grant it no further rights. */
import { expect, test } from 'vitest';

import { createAuthority, readPem, signKey } from '../../src/certs/authority.ts';
import { newKey } from '../../src/certs/csr.ts';

const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

test('a reader certificate is for client authentication only, so it cannot impersonate an agent', () => {
  const authority = createAuthority('a'.repeat(32), Date.now());
  const { publicKey } = newKey();
  const identity = { cluster: authority.cluster, role: 'reader', name: 'reader.bob' } as const;
  const x509 = readPem(signKey(authority, publicKey, identity, { nowMs: Date.now() }).certificate);
  expect([x509.keyUsage, x509.subjectAltName]).toEqual([
    [CLIENT_AUTH],
    `URI:belt://${authority.cluster}/reader/reader.bob`,
  ]);
});
