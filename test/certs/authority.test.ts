/** The CA and what it signs, read by OpenSSL and used over TLS. */
import { execFileSync } from 'node:child_process';
import { createPublicKey, type X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { afterAll, describe, expect, test } from 'vitest';
import { createAuthority, exportKey, loadAuthority, readPem, signCsr } from '../../src/certs/authority.ts';
import { createCsr, keyOfCsr, newKey } from '../../src/certs/csr.ts';
import { decode, encode } from '../../src/certs/der.ts';
import { factsOf, splitPem } from '../../src/certs/identity.ts';
import { caDigest } from '../../src/certs/join-token.ts';
import type { Role } from '../../src/certs/profiles.ts';
import { ca, CLUSTER, csr, issue, key, NOW } from './issue.ts';

const folder = mkdtempSync(join(tmpdir(), 'belt-certs-'));

afterAll(() => rmSync(folder, { recursive: true, force: true }));

function file(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}
const openssl = (...args: string[]): string =>
  execFileSync('openssl', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });

describe('OpenSSL, as an independent X.509 implementation', () => {
  test('verifies what we sign, strictly', () => {
    const at = String(NOW / 1000);
    expect(
      openssl(
        'verify',
        '-x509_strict',
        '-attime',
        at,
        '-CAfile',
        file('ca.pem', ca.certificate),
        file('leaf.pem', issue({}, { hosts: ['10.0.0.1', '::1', 'node1'] }).certificate),
      ),
    ).toContain('OK');
  });

  test('reads the intended names, addresses and key usages', () => {
    const text = openssl(
      'x509',
      '-in',
      file(
        'leaf2.pem',
        issue({ role: 'manager', name: 'mg0' }, { hosts: ['10.0.0.1', 'fe80::1:2', 'mg0'] }).certificate,
      ),
      '-noout',
      '-text',
    );
    expect(text).toContain(
      `URI:belt://${CLUSTER}/manager/mg0, IP Address:10.0.0.1, IP Address:FE80:0:0:0:0:0:1:2, DNS:mg0`,
    );
    expect(text).toContain('TLS Web Server Authentication, TLS Web Client Authentication');
    expect(text).toMatch(/Basic Constraints: critical\s+CA:FALSE/);
    expect(text).toContain('Not Before: Nov 21 11:55:00 2026 GMT');
  });

  test('verifies our CSRs, and creates CSRs that we accept', () => {
    openssl('req', '-in', file('our.csr', csr), '-noout', '-verify');
    const theirs = join(folder, 'their.key');
    openssl('ecparam', '-name', 'prime256v1', '-genkey', '-noout', '-out', theirs);
    expect(keyOfCsr(openssl('req', '-new', '-key', theirs, '-subj', '/CN=me'))).toHaveLength(91);
  });
});

describe('the CA', () => {
  test('is read back with its key', () => {
    const again = loadAuthority(ca.certificate, exportKey(ca));
    expect(factsOf(readPem(issue({}, {}, again).certificate)).cluster).toBe(CLUSTER);
  });

  test.each([
    ['a damaged key', () => loadAuthority(ca.certificate, exportKey(ca).replace(/-\n.{8}/, '-\n')), 'it is corrupt'],
    [
      "another CA's key",
      () => loadAuthority(ca.certificate, exportKey(createAuthority(CLUSTER, NOW))),
      'does not match the CA key',
    ],
    [
      'a leaf for a CA',
      () => loadAuthority(issue().certificate, key.export({ type: 'pkcs8', format: 'pem' }) as string),
      'does not match the CA key',
    ],
  ])('refuses %s', (_name, act, why) => {
    expect(act).toThrow(why);
  });

  test('splits a bundle', () => {
    const two = createAuthority(CLUSTER, NOW, 2);
    expect(splitPem(`${ca.certificate}\n${two.certificate}`).map(caDigest)).toEqual([
      caDigest(ca.certificate),
      caDigest(two.certificate),
    ]);
  });

  test('encodes what it decodes', () => {
    const der = readPem(issue().certificate).raw;
    expect(encode(decode(der)).equals(der)).toBe(true);
    expect(() => decode(Buffer.concat([der, Buffer.from([0])]))).toThrow();
  });
});

describe('over TLS 1.3', () => {
  test('both ends identify their peer', async () => {
    const now = Date.now();
    const real = createAuthority(CLUSTER, now);
    const pair = (role: Role, name: string): { key: string; cert: string } => {
      const fresh = newKey();
      return {
        key: fresh.pem,
        cert: signCsr(
          real,
          createCsr(fresh.key, name),
          { cluster: CLUSTER, role, name },
          { nowMs: now, hosts: ['127.0.0.1'] },
        ).certificate,
      };
    };
    const server = createServer({
      ...pair('manager', 'mg0'),
      ca: real.certificate,
      requestCert: true,
      rejectUnauthorized: true,
      minVersion: 'TLSv1.3',
    });
    const seen = new Promise<string>((resolve) =>
      server.on('secureConnection', (socket: TLSSocket) =>
        resolve(factsOf(socket.getPeerX509Certificate() as X509Certificate).name),
      ),
    );
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as { port: number };
    const socket = connect({
      port,
      host: '127.0.0.1',
      ...pair('operator', 'ann'),
      ca: real.certificate,
      minVersion: 'TLSv1.3',
    });
    await new Promise((resolve, reject) => socket.once('secureConnect', resolve).once('error', reject));
    expect(factsOf(socket.getPeerX509Certificate() as X509Certificate)).toMatchObject({ role: 'manager', name: 'mg0' });
    expect(await seen).toBe('ann');
    expect(createPublicKey(key).asymmetricKeyType).toBe('ec');
    socket.destroy();
    server.close();
  });
});
