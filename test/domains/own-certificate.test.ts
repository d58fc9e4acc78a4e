/** Which certificate files `proxy.certificate` accepts. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { loadProxySettings, withoutOlderCertificate } from '../../src/operations/domains/proxy-settings.ts';
import { chainWarnings, parseChain } from '../../src/swarm/domains/certificate-chain.ts';
import { NO_PROXY } from '../../src/swarm/domains/records.ts';
import { issue } from './certificates.ts';

const ws = { ports: { now: Date.now }, choice: {}, tell: () => undefined };
const settings = { certificate: 'site.crt', key: 'site.key' };

function load(chain, key) {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-own-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(path.join(folder, 'site.crt'), chain);
  writeFileSync(path.join(folder, 'site.key'), key);
  return loadProxySettings(ws, settings, folder, NO_PROXY);
}

const curve = (name) => ({ key: `ec -pkeyopt ec_paramgen_curve:${name}` });

test.each([
  [{ fromDays: 1 }, 'not valid before'],
  [{ fromDays: -9, toDays: -1 }, 'expired'],
  [{ issuerToDays: -1 }, 'its intermediate is only valid'],
  [{ digest: 'sha1' }, 'SHA-1'],
  [curve('secp256k1'), 'secp256k1'],
  [curve('brainpoolP256r1'), 'brainpool'],
  [{ key: 'rsa:1024' }, '1024 bits'],
  [{ key: 'ed448' }, 'ed448'],
  [{ extensions: [] }, 'alternative name'],
  [{ extensions: ['subjectAltName=DNS:a.test', 'extendedKeyUsage=clientAuth'] }, 'serverAuth'],
])('refuses a certificate with %j', (kind, why) => {
  const { chain, key } = issue(kind);
  expect(() => load(chain, key)).toThrow(why);
});

test('refuses a damaged chain, and names a wrong order', () => {
  const { leaf, issuer, key } = issue();
  const lines = issuer.split('\n');
  for (const damaged of [issuer.slice(0, 200), lines.slice(1).join('\n'), lines.toSpliced(2, 1).join('\n')])
    expect(() => load(leaf + damaged, key)).toThrow('complete certificate chain');
  expect(() => load(issuer + leaf, key)).toThrow(/proxy\.certificate.*must come first/);
});

test('accepts a private CA, and only warns of its root', () => {
  const { leaf, chain, key } = issue();
  for (const text of [leaf, `subject=shop\n${chain}`]) {
    const { own } = load(text, key);
    expect(chainWarnings(parseChain(own.chain), Date.now())).toEqual([expect.stringContaining('known root')]);
  }
});

test('warns of a chain whose other certificate has not issued it', () => {
  const { leaf, key } = issue();
  const { own } = load(leaf + issue().issuer, key);
  expect(chainWarnings(parseChain(own.chain), Date.now())[0]).toContain('no other certificate');
});

test.each([
  [-1, false],
  [5, true],
])('a stored certificate that starts in %i days is replaced by an older file: %s', async (fromDays, isReplaced) => {
  const own = { chain: issue({ fromDays }).chain, key: '', notBefore: Date.now() + fromDays * 86_400_000, notAfter: 0 };
  const records = { proxy: { ...NO_PROXY, settings }, 'proxy-keys': { version: 1, account: null, own } };
  const swarm = { cluster: async (_call, { name }) => ({ text: JSON.stringify(records[name]), revision: 1 }) };

  const { chain, key } = issue({ fromDays: -10 });
  expect((await withoutOlderCertificate(ws, swarm, load(chain, key))).own !== undefined).toBe(isReplaced);
});
