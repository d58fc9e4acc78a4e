/** Key pairs and their compatibility with ssh-keygen. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { loadPrivateKey } from '../../src/ssh/client.ts';
import { parseHostKey } from '../../src/ssh/host-key.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';

const hasKeygen = spawnSync('ssh-keygen', ['-?']).error === undefined;

describe('key pairs', () => {
  test('round-trips 600 keys, so that some begin with a zero byte (1 in 256)', () => {
    for (let index = 0; index < 600; index += 1) {
      const pair = generateSshKeyPair('');
      expect(loadPrivateKey(pair.privateKey).publicKey).toBe(pair.publicKey);
    }
  });

  test.skipIf(!hasKeygen)('ssh-keygen agrees on public key, comment and fingerprint', () => {
    const folder = mkdtempSync(join(tmpdir(), 'belt-key-'));
    const pair = generateSshKeyPair('belt cluster\nswarm2k');
    writeFileSync(join(folder, 'key'), pair.privateKey, { mode: 0o600 });
    const publicKeyOutput = spawnSync('ssh-keygen', ['-y', '-f', join(folder, 'key')], { encoding: 'utf8' });
    const fingerprintOutput = spawnSync('ssh-keygen', ['-l', '-f', join(folder, 'key')], { encoding: 'utf8' });
    rmSync(folder, { recursive: true });
    expect(publicKeyOutput.stdout.trim()).toBe(pair.publicKey);
    expect(pair.publicKey).toMatch(/ belt cluster swarm2k$/);
    expect(fingerprintOutput.stdout).toContain(` ${parseHostKey(pair.publicKey).fingerprint} `);
  });
});
