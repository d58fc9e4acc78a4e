/** The files of the CA that an unfinished rotation changes to. */
import { existsSync, readFileSync } from 'node:fs';
import { type Authority, loadAuthority } from '../certs/authority.ts';
import type { ClusterFiles } from '../state/cluster.ts';

export function nextFiles(files: ClusterFiles): [certificate: string, key: string] {
  return [`${files.caCertificate}.next`, `${files.caKey}.next`];
}

/** Null unless a rotation has begun. */
export function readNextAuthority(files: ClusterFiles, passphrase: string | undefined): Authority | null {
  const [certificate, key] = nextFiles(files);
  if (!existsSync(certificate) || !existsSync(key)) return null;
  return loadAuthority(readFileSync(certificate, 'utf8'), readFileSync(key, 'utf8'), passphrase);
}
