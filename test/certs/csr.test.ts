/** Certificate requests. */
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { createAuthority } from '../../src/certs/authority.ts';
import { createCsr, keyOfCsr, newKey } from '../../src/certs/csr.ts';
import { fromPem, toPem } from '../../src/certs/der.ts';

const NOW = Date.parse('2026-11-21T12:00:00Z');
const CLUSTER = '0123456789abcdef0123456789abcdef';
const ca = createAuthority(CLUSTER, NOW);
const { key } = newKey();
const csr = createCsr(key, 'whoever');
const folder = mkdtempSync(join(tmpdir(), 'belt-certs-'));

afterAll(() => rmSync(folder, { recursive: true, force: true }));
const openssl = (...args: string[]): string =>
  execFileSync('openssl', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });

describe('requests', () => {
  const broken = (change: (der: Buffer) => void): string => {
    const der = fromPem(csr, 'CERTIFICATE REQUEST') as Buffer;
    change(der);
    return toPem(der, 'CERTIFICATE REQUEST');
  };
  const rsa = (): string => {
    const path = join(folder, 'rsa.key');
    writeFileSync(
      path,
      generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ type: 'pkcs8', format: 'pem' }),
    );
    return openssl('req', '-new', '-key', path, '-subj', '/CN=me');
  };

  test.each([
    ['nothing', () => '', 'it is not a certificate request'],
    ['a certificate', () => ca.certificate, 'it is not a certificate request'],
    ['an oversized request', () => csr + ' '.repeat(5000), 'it is not a certificate request'],
    [
      'a changed key',
      () => broken((der) => void (der[120] = (der[120] as number) ^ 1)),
      /its signature is invalid|it is malformed/,
    ],
    [
      'a changed signature',
      () => broken((der) => void (der[der.length - 1] = (der[der.length - 1] as number) ^ 1)),
      'its signature is invalid',
    ],
    [
      'a truncated request',
      () => toPem((fromPem(csr, 'CERTIFICATE REQUEST') as Buffer).subarray(0, 100), 'CERTIFICATE REQUEST'),
      'it is malformed',
    ],
    ['an RSA key', rsa, /its key is not a P-256 key|it is malformed/],
  ])('refuses %s', (_name, make, why) => {
    expect(() => keyOfCsr(make())).toThrow(why);
  });
});
