/** A test CA, and a helper that issues node certificates. */
import {
  createAuthority,
  signCsr,
  type Authority,
  type IssuedCertificate,
  type SignOptions,
} from '../../src/certs/authority.ts';
import { createCsr, newKey } from '../../src/certs/csr.ts';
import type { Identity } from '../../src/certs/profiles.ts';

export const NOW = Date.parse('2026-11-21T12:00:00Z');
export const CLUSTER = '0123456789abcdef0123456789abcdef';
export const ca = createAuthority(CLUSTER, NOW);
export const { key } = newKey();
export const csr = createCsr(key, 'whoever');

export const issue = (
  identity: Partial<Identity> = {},
  options: Partial<SignOptions> = {},
  authority: Authority = ca,
): IssuedCertificate =>
  signCsr(
    authority,
    csr,
    { cluster: authority.cluster, role: 'worker', name: 'node1', ...identity },
    { nowMs: NOW, ...options },
  );
