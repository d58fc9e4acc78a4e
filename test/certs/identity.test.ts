/** The identity in a certificate. */
import type { X509Certificate } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { createAuthority, readPem, signCsr, type IssuedCertificate } from '../../src/certs/authority.ts';
import { factsOf, keyDigest, verifyCertificate } from '../../src/certs/identity.ts';
import { LIFETIME_MS, type Role } from '../../src/certs/profiles.ts';
import { ca, CLUSTER, csr, issue, NOW } from './issue.ts';

const OTHER = 'fedcba9876543210fedcba9876543210';
const DAY = 86_400_000;
describe('identities', () => {
  test.each(['operator', 'machine', 'worker', 'manager'] as Role[])(
    '%s: has the expected identity and the lifetime of its role',
    (role) => {
      const facts = factsOf(readPem(issue({ role, name: 'x-1.y' }).certificate));
      expect(facts).toMatchObject({ cluster: CLUSTER, role, name: 'x-1.y', notAfter: NOW + LIFETIME_MS[role] });
      expect(facts.serial).toMatch(/^[0-9a-f]{32}$/);
    },
  );

  test('the issued metadata matches the parsed certificate', () => {
    const issued = issue();
    const { serial, fingerprint, notBefore, notAfter } = factsOf(readPem(issued.certificate));
    expect({ serial, fingerprint, notBefore, notAfter, certificate: issued.certificate }).toEqual(issued);
  });

  test('ignores the subject in a request', () => {
    expect(readPem(issue().certificate).subject).toBe(`O=${CLUSTER}\nOU=worker\nCN=node1`);
  });

  test.each([['a/b'], [''], ['a b'], ['x'.repeat(65)], ['-a']])('does not put %j in a certificate', (name) => {
    expect(() => issue({ name })).toThrow();
  });

  test('signs for its own cluster only', () => {
    expect(() => signCsr(ca, csr, { cluster: OTHER, role: 'worker', name: 'a' }, { nowMs: NOW })).toThrow();
  });
});

describe('verifyCertificate', () => {
  const other = createAuthority(OTHER, NOW);
  const impostor = createAuthority(CLUSTER, NOW);
  const x509 = (issued: IssuedCertificate): X509Certificate => readPem(issued.certificate);
  const good = issue();
  const expected = { nowMs: NOW, roots: [ca.certificate], cluster: CLUSTER };

  test.each([
    ['the right one', x509(good), expected, null],
    [
      'another cluster',
      x509(issue({}, {}, other)),
      expected,
      'worker node1 belongs to another cluster (fedcba98..., not 01234567...)',
    ],
    [
      'a CA that only claims to be ours',
      x509(issue({}, {}, impostor)),
      expected,
      "worker node1 is not signed by the cluster's CA",
    ],
    ['expired', x509(good), { ...expected, nowMs: NOW + 30 * DAY }, 'worker node1 has expired (2026-12-21 12:00 UTC)'],
    ['1 ms before expiry', x509(good), { ...expected, nowMs: NOW + 30 * DAY - 1 }, null],
    [
      'not yet valid',
      x509(good),
      { ...expected, nowMs: NOW - 300_001 },
      'worker node1 is not valid before 2026-11-21 11:55 UTC',
    ],
    ['a clock five minutes behind', x509(good), { ...expected, nowMs: NOW - 300_000 }, null],
    ['revoked', x509(good), { ...expected, revoked: new Set([good.serial]) }, 'worker node1 is revoked'],
    [
      'another role',
      x509(good),
      { ...expected, roles: ['manager', 'operator'] as Role[] },
      'worker node1 does not have the role manager or operator',
    ],
    ['another name', x509(good), { ...expected, name: 'node2' }, 'worker node1 was not issued to node2'],
    ['the CA itself', readPem(ca.certificate), expected, 'does not name a cluster and a role'],
    [
      'one of two roots',
      x509(issue({}, {}, impostor)),
      { ...expected, roots: [ca.certificate, impostor.certificate] },
      null,
    ],
    [
      'expired, but its key is pinned',
      x509(good),
      { ...expected, nowMs: NOW + 31 * DAY, pinnedKey: keyDigest(x509(good)) },
      null,
    ],
    [
      'expired, and another key is pinned',
      x509(good),
      { ...expected, nowMs: NOW + 31 * DAY, pinnedKey: '00' },
      'worker node1 has expired (2026-12-21 12:00 UTC)',
    ],
  ])('%s', (_name, certificate, expectation, why) => {
    if (why === null) expect(verifyCertificate(certificate, expectation).name).toBe('node1');
    else
      expect(() => verifyCertificate(certificate, expectation)).toThrow(
        expect.objectContaining({ code: 'certificate', message: expect.stringContaining(why) }),
      );
  });
});
