/**
 * `npm run check:runtime` compares the pinned checksums of `bin/node` with the signed release of Node.js. Servers get
 * that file from an npm package that a third party publishes. It requires `gpgv`, `tar` and the internet.
 */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { pinnedRuntime } from '../src/bootstrap/runtime-download.ts';
import { runtimePackage } from '../src/bootstrap/runtime-program.ts';

const RELEASES = 'https://nodejs.org/dist';
const KEYRING = 'https://github.com/nodejs/release-keys/raw/HEAD/gpg/pubring.kbx';
const DOWNLOAD_MS = 600_000;

export interface Release {
  /** The URL of the folder that has all releases. */
  readonly releases: string;
  /** The URL of the releasers' keys. */
  readonly keyring: string;
  readonly version: string;
  /** `linux-x64` or `linux-arm64`. */
  readonly platform: string;
}

/** Returns the SHA-256 of a release's `bin/node`. Throws unless a releaser has signed the checksum of its archive. */
export async function signedChecksum({ releases, keyring, version, platform }: Release): Promise<string> {
  using folder = mkdtempDisposableSync(path.join(tmpdir(), 'belt-runtime-'));
  const keys = path.join(folder.path, 'keys.kbx');
  writeFileSync(keys, await download(keyring));

  const signed = await download(`${releases}/v${version}/SHASUMS256.txt.asc`);
  const verify = ['--homedir', folder.path, '--keyring', keys, '--output', '-'];
  const checksums = execFileSync('gpgv', verify, { input: signed, encoding: 'utf8', stdio: 'pipe' });

  const name = `node-v${version}-${platform}`;
  const archive = await download(`${releases}/v${version}/${name}.tar.gz`);
  if (!checksums.split('\n').includes(`${hash('sha256', archive)}  ${name}.tar.gz`))
    throw new Error(`${name}.tar.gz does not match its signed checksum`);

  return hash(
    'sha256',
    execFileSync('tar', ['-xzOf', '-', `${name}/bin/node`], { input: archive, maxBuffer: Infinity }),
  );
}

async function download(url: string): Promise<Uint8Array> {
  const response = await fetch(url, { signal: AbortSignal.timeout(DOWNLOAD_MS) });
  if (!response.ok) throw new Error(`Failed to download ${url}: status ${response.status}`);
  return response.bytes();
}

if (import.meta.main) {
  for (const arch of ['x86_64', 'aarch64']) {
    const { name, version } = runtimePackage(arch);
    const platform = name.replace(/^node-/, '');
    const signed = await signedChecksum({ releases: RELEASES, keyring: KEYRING, version, platform });

    const { sha256: pinned } = pinnedRuntime(arch);
    if (signed !== pinned)
      throw new Error(`${name}@${version} has the checksum ${pinned}, but the release has ${signed}`);
    console.log(`${name}@${version} matches the signed release`);
  }
}
