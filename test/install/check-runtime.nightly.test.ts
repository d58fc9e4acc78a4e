/** The comparison with a signed release, on a small release that the test signs and serves itself. Requires GnuPG. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { signedChecksum } from '../../scripts/check-runtime.ts';

const NAME = 'node-v26.0.0-linux-x64';
const ARCHIVE = `/v26.0.0/${NAME}.tar.gz`;
const CHECKSUMS = '/v26.0.0/SHASUMS256.txt.asc';

/** Returns the files of a release with a new signing key, by URL path. */
function release(program) {
  const home = mkdtempSync(path.join(tmpdir(), 'belt-release-'));
  const run = (command, args, input) =>
    execFileSync(command, args, { cwd: home, env: { ...process.env, GNUPGHOME: home }, input, stdio: 'pipe' });
  onTestFinished(() => {
    run('gpgconf', ['--kill', 'gpg-agent']);
    rmSync(home, { recursive: true, force: true });
  });

  mkdirSync(path.join(home, NAME, 'bin'), { recursive: true });
  writeFileSync(path.join(home, NAME, 'bin/node'), program);
  const archive = run('tar', ['-cz', NAME]);

  run('gpg', ['--batch', '--passphrase', '', '--quick-generate-key', 'releaser@example.com', 'ed25519']);
  const checksums = run('gpg', ['--batch', '--clearsign'], `${hash('sha256', archive)}  ${NAME}.tar.gz\n`);
  return { '/keys': readFileSync(path.join(home, 'pubring.kbx')), [ARCHIVE]: archive, [CHECKSUMS]: checksums };
}

async function checksumOf(files) {
  await using server = createServer(({ url }, response) =>
    response.writeHead(url in files ? 200 : 404).end(files[url]),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');

  const releases = `http://127.0.0.1:${server.address().port}`;
  return await signedChecksum({ releases, keyring: `${releases}/keys`, version: '26.0.0', platform: 'linux-x64' });
}

test('returns the checksum of the program in a signed release', async () => {
  expect(await checksumOf(release('genuine'))).toBe(hash('sha256', 'genuine'));
});

test('rejects another archive, another signer and a missing signature', async () => {
  const genuine = release('genuine');
  const forged = release('forged');
  const { [CHECKSUMS]: _signature, ...unsigned } = genuine;

  await expect(checksumOf({ ...genuine, [ARCHIVE]: forged[ARCHIVE] })).rejects.toThrow('does not match');
  await expect(checksumOf({ ...forged, '/keys': genuine['/keys'] })).rejects.toThrow('gpgv');
  await expect(checksumOf(unsigned)).rejects.toThrow('status 404');
});
