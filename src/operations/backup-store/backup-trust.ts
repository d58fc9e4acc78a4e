/**
 * Whose signatures count. A retired CA stays valid for what a store received before the rotation: a signer can choose
 * the time in a backup, but not the time at which the store received it.
 */
import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';

import { BACKDATE_MS } from '../../certs/profiles.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { RetiredAuthorities, type SignatureTrust } from '../../swarm/recovery/backup-archive.ts';
import { readRoots } from '../../workspace/cluster-credentials.ts';
import { agentCache } from '../../workspace/swarm-session.ts';

const Stored = v.object({ version: v.literal(1), retired: RetiredAuthorities });
const retiredFile = ({ folder }: ClusterFiles): string => path.join(folder, 'retired-cas.json');
const RETIRED_MAX = 10;
/** The longest that a rotation is assumed to take, ms. */
const ROTATION_MS = 86_400_000;

export function readRetired(files: ClusterFiles): RetiredAuthorities {
  const text = existsSync(retiredFile(files)) ? readFileSync(retiredFile(files), 'utf8') : null;
  refuseNewerJson(text, 1, retiredFile(files));
  return parseRetired(text);
}

export function parseRetired(text: string | null): RetiredAuthorities {
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), Stored), text);
  return parsed.success ? parsed.output.retired : [];
}

export const retiredText = (retired: RetiredAuthorities): string =>
  `${JSON.stringify({ version: 1, retired: retired.slice(-RETIRED_MAX) })}\n`;

/** The change of the folder's list that adds these CAs. */
export function withRetired(files: ClusterFiles, more: RetiredAuthorities): Record<string, string> {
  const known = readRetired(files);
  const added = more.filter(({ root }) => !known.some((one) => one.root === root));
  return added.length === 0 ? {} : { [retiredFile(files)]: retiredText([...known, ...added]) };
}

export function addRetired(files: ClusterFiles, more: RetiredAuthorities): void {
  for (const [file, text] of Object.entries(withRetired(files, more))) replaceFileSync(file, text);
}

/** When the current CA took over, ms since 1970. An export has only the certificate to go by. */
export function rotatedAt(files: ClusterFiles): number {
  const { caCertificate } = files;
  const createdAt = Date.parse(new X509Certificate(readFileSync(caCertificate)).validFrom) + BACKDATE_MS;
  const recorded = readRetired(files).findLast(({ at }) => at >= createdAt)?.at;
  return Math.min(recorded ?? statSync(caCertificate).mtimeMs, createdAt + ROTATION_MS);
}

/** The trust in a file that its store received at `storedAt`. */
export function signatureTrust(files: ClusterFiles, storedAt = Number.POSITIVE_INFINITY): SignatureTrust {
  const { revoked, revokedSigners, shutOut } = agentCache(files);
  const retired = readRetired(files).flatMap(({ root, at }) => (storedAt <= at ? root : []));
  return { roots: [...readRoots(files), ...retired], revoked: new Set([...revoked, ...revokedSigners]), shutOut };
}
