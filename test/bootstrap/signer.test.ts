import { X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';

import { authoritySigner } from '../../src/bootstrap/signer.ts';
import { createAuthority } from '../../src/certs/authority.ts';
import type { Machine } from '../../src/machines/machine.ts';

test('a certificate includes every address of its machine', () => {
  const authority = createAuthority('c'.repeat(32), Date.now());
  const machine = { name: 'h1', publicIpv4: null, privateIpv4: '10.0.0.7', hostName: '2001:db8::7' } as Machine;
  const identity = { role: 'machine', name: 'h1' } as const;
  const signed = authoritySigner(authority, Date.now).signAgain(authority.certificate, identity, machine);
  const x509 = new X509Certificate(signed);
  expect([x509.checkHost('h1'), x509.checkIP('10.0.0.7'), x509.checkIP('2001:db8::7')]).not.toContain(undefined);
});
