import { randomBytes } from 'node:crypto';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { expect, test } from 'vitest';

import { createAuthority, signKey } from '../../../src/certs/authority.ts';
import { newKey } from '../../../src/certs/csr.ts';
import { decrypt, encrypt, readManifest } from '../../../src/swarm/volumes/backup-archive.ts';
import { signManifest } from '../../formats/old-writer.ts';

const CLUSTER = 'c'.repeat(32);
const NOW = Date.parse('2026-01-01T00:00:00.000Z');
const ca = createAuthority(CLUSTER, NOW);
const trust = { roots: [ca.certificate], revoked: new Set() };
const manifest = {
  clusterId: CLUSTER,
  volume: 'pg',
  node: 'node1',
  takenAt: new Date(NOW).toISOString(),
  labels: { b: '1', a: '2' },
  kb: 4,
  bytes: 300,
  sha256: 'a'.repeat(64),
};
const withCode = (code) => expect.objectContaining({ code });

function signedBy(authority, role) {
  const { pem, publicKey } = newKey();
  const { certificate } = signKey(authority, publicKey, { cluster: CLUSTER, role, name: 'alice' }, { nowMs: NOW });
  return signManifest(manifest, { key: pem, cert: certificate });
}

test("a manifest is accepted only as the cluster's own operator signed it, unless trust is waived", () => {
  const signed = signedBy(ca, 'operator');
  expect(readManifest(signed, 'file', CLUSTER, trust)).toEqual(manifest);
  const edited = signed.replace('a'.repeat(64), 'b'.repeat(64));
  for (const text of [edited, signedBy(ca, 'worker'), signedBy(createAuthority(CLUSTER, NOW), 'operator')]) {
    expect(() => readManifest(text, 'file', CLUSTER, trust)).toThrow(withCode('refused'));
    expect(readManifest(text, 'file', CLUSTER, null).volume).toBe('pg');
  }
  expect(() => readManifest(signed.slice(0, 50), 'file', CLUSTER, trust)).toThrow(withCode('state_damaged'));
  const newer = signed.replace('"version": 1', '"version": 3');
  expect(() => readManifest(newer, 'file', CLUSTER, trust)).toThrow(withCode('state_newer'));
});

test('an archive is decrypted only whole and with its key, and a failing source fails the encryption', async () => {
  const [key, other] = [await generateX25519Identity(), await generateX25519Identity()];
  const recipients = [await identityToRecipient(key)];
  const collect = async (chunks) => Buffer.concat(await Array.fromAsync(chunks));
  async function* source(bytes, error) {
    yield bytes;
    if (error !== undefined) throw error;
  }
  const plain = randomBytes(200_000);
  const ciphertext = await collect(encrypt(source(plain), recipients));
  const open = (bytes, keys = [key]) => collect(decrypt(source(bytes), { file: 'key', keys }, 'file'));
  expect((await open(ciphertext)).equals(plain)).toBe(true);
  await expect(open(ciphertext.subarray(0, -1))).rejects.toEqual(withCode('state_damaged'));
  await expect(open(ciphertext, [other])).rejects.toEqual(withCode('config'));
  await expect(collect(encrypt(source(plain, new Error('lost')), recipients))).rejects.toThrow('lost');
});
