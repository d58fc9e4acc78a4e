/** The restic release that belt installs where the distribution has no suitable package. */
import { hash } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';

import { BeltError } from '../../errors.ts';
import type { ResticSource } from '../client/access.ts';

const VERSION = '0.18.1';
const RELEASE_URL = `https://github.com/restic/restic/releases/download/v${VERSION}`;

/** By the output of `uname -m`. The checksums are those of the release's archive, and of the program in it. */
const BUILDS = new Map([
  [
    'x86_64',
    {
      name: `restic_${VERSION}_linux_amd64.bz2`,
      checksums: [
        '680838f19d67151adba227e1570cdd8af12c19cf1735783ed1ba928bc41f363d',
        '01143daba61a1dc8afb0cb3d03ba83e6b118f55b6b146b27473a09efc3df13d6',
        // The static program in conda-forge's package restic-0.18.1-ha8f183a_0.
        '47daa03e0cca13bfe1e2fc215c394c8cb1f068a0059d90fd7098a3b7bea28e30',
      ],
    },
  ],
  [
    'aarch64',
    {
      name: `restic_${VERSION}_linux_arm64.bz2`,
      checksums: [
        '87f53fddde38764095e9c058a3b31834052c37e5826d2acf34e18923c006bd45',
        'f04a6bf766a33fba44b5be068e29091259dda5ef37f1e68ba9a8e0cda053120e',
      ],
    },
  ],
]);

/** The first versions that restore the holes of sparse files, and that save link targets in any encoding. */
export const RESTIC_SINCE = { sparseFiles: '0.15.0', rawLinks: '0.16.1' } as const;

const BYTES_MAX = 48 * 1024 * 1024;
const REDIRECTS_MAX = 5;
const TIMEOUT_MS = { idle: 20_000, retries: 5_000, total: 300_000 } as const;

/** Why a node cannot use its restic, or null. `version` is the output of `restic version`. */
export function resticProblem(version: string, { hasSelinux }: { readonly hasSelinux: boolean }): string | null {
  const [number] = /\d+\.\d+\.\d+(?= |-)/.exec(version) ?? [];
  if (number === undefined) return 'has no restic';
  if (!isResticSince(number, '0.14.0')) return `has restic ${number}, and 0.14 is required`;

  // These versions fail to remove the label of a restored file, and have no option to leave it.
  const removesLabels = isResticSince(number, '0.17.1') && !isResticSince(number, '0.18.0');
  return hasSelinux && removesLabels ? `has restic ${number}, whose restores fail with SELinux` : null;
}

export const isResticSince = (version: string, first: string): boolean =>
  (/\d+\.\d+\.\d+/.exec(version)?.[0] ?? '0').localeCompare(first, 'en', { numeric: true }) >= 0;

/** The verified archive or program for an architecture. Throws `failed` with the cause and the settings. */
export async function readPinnedRestic(
  architecture: string,
  { file, mirror = RELEASE_URL }: ResticSource,
  signal: AbortSignal,
): Promise<{ readonly bytes: Buffer; readonly sha256: string }> {
  const build = BUILDS.get(architecture);
  if (build === undefined)
    throw new BeltError('failed', 'The pinned restic exists only for x86-64 and ARM64. Install it there.');

  const url = new URL(build.name, mirror.replace(/\/?$/, '/'));
  try {
    const bytes = await (file === undefined ? download(url, signal) : readBounded(file));
    const sha256 = hash('sha256', bytes);
    if (!build.checksums.includes(sha256)) throw new Error('checksum mismatch');
    return { bytes, sha256 };
  } catch (cause) {
    signal.throwIfAborted();
    const failure = `Failed to get restic from ${file ?? url.origin + url.pathname}: ${(cause as Error).message}`;
    throw new BeltError('failed', `${failure}. Provide ${build.name} with the setting restic_mirror or restic_file.`, {
      cause,
    });
  }
}

async function readBounded(file: string): Promise<Buffer> {
  const stats = await stat(file);
  if (!stats.isFile() || stats.size > BYTES_MAX) throw new Error('it is not a file of the expected size');
  return readFile(file);
}

async function download(first: URL, interrupt: AbortSignal): Promise<Buffer> {
  const { sendHttp, withHttpRetries } = await import('../../http/send.ts');
  const signal = AbortSignal.any([interrupt, AbortSignal.timeout(TIMEOUT_MS.total)]);

  let url = first;
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects += 1) {
    const request = { method: 'GET', url, signal, maxBytes: BYTES_MAX, idleMs: TIMEOUT_MS.idle };
    const { status, headers, body } = await withHttpRetries(() => sendHttp(request), {
      signal,
      forMs: TIMEOUT_MS.retries,
    });
    if (status === 200) return body;
    if (status >= 400 || headers.location === undefined) throw new Error(`HTTP status ${status}`);
    url = new URL(headers.location, url);
  }
  throw new Error('too many redirects');
}
