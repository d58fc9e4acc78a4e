/** A stolen, passphrase-protected `ca.key`: each guess is expensive, and the file cannot demand unbounded work. */
import { describe, expect, test } from 'vitest';

import { createAuthority, exportKey, loadAuthority } from '../../src/certs/authority.ts';

const ca = createAuthority('ab'.repeat(16), Date.UTC(2026, 0));

/** Decodes the fields inside the PEM armor. */
function fieldsOf(text: string): Record<string, unknown> {
  const body = text.replace(/-----[^-]+-----/g, '');
  return JSON.parse(Buffer.from(body, 'base64').toString('utf8')) as Record<string, unknown>;
}

function withFields(text: string, change: Record<string, unknown>): string {
  const body = Buffer.from(JSON.stringify({ ...fieldsOf(text), ...change })).toString('base64');
  return `-----BEGIN BELT WRAPPED KEY-----\n${body}\n-----END BELT WRAPPED KEY-----\n`;
}

describe('a passphrase-protected CA key', () => {
  const wrapped = exportKey(ca, 'open sesame');

  test('uses scrypt with 128 MiB per guess, not PKCS #8 with OpenSSL’s default rounds', () => {
    expect(wrapped).not.toContain('ENCRYPTED PRIVATE KEY');
    const { N, r, p } = fieldsOf(wrapped) as { N: number; r: number; p: number };
    expect(128 * N * r * p).toBeGreaterThanOrEqual(128 * 2 ** 20);
  });

  test('decrypts only with the correct passphrase', () => {
    expect(loadAuthority(ca.certificate, wrapped, 'open sesame').key.equals(ca.key)).toBe(true);
    expect(() => loadAuthority(ca.certificate, wrapped, 'open sesam')).toThrow('the passphrase is wrong');
    expect(() => loadAuthority(ca.certificate, wrapped)).toThrow('it is encrypted and no passphrase was given');
  });

  test.each([
    ['excessive memory', { N: 2 ** 30, r: 32 }],
    ['excessive work', { p: 1_000_000 }],
    ['no work at all', { N: 2 }],
    ['an out-of-range number', { N: 1e300 }],
    ['an invalid version', { version: 0 }],
    ['a newer version', { version: 2 }, 'written by a newer version of belt'],
  ])('is rejected immediately if it specifies %s', (_what, change, reason = 'is corrupt') => {
    expect(() => loadAuthority(ca.certificate, withFields(wrapped, change), 'open sesame')).toThrow(reason);
  });
});
