/** The backups in the cluster's own folder, judged by their names without opening them. */
import { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';

import { BACKDATE_MS } from '../../certs/profiles.ts';
import type { ClusterFiles } from '../../state/cluster.ts';

const STAMP = /^(\d{4}-\d\d-\d\d)T(\d\d)-(\d\d)-(\d\d)-(\d{3})Z\.age$/;

/** The paths of the backups in the cluster's folder, oldest first. */
export function localBackups({ folder }: ClusterFiles): string[] {
  const backups = path.join(folder, 'backups');
  const names = existsSync(backups) ? readdirSync(backups).filter((name) => STAMP.test(name)) : [];
  return names.toSorted().map((name) => path.join(backups, name));
}

/** A warning if the newest of those backups was taken before the current CA was created. */
export function outdatedBackupWarnings(files: ClusterFiles): string[] {
  const newest = localBackups(files).at(-1);
  if (newest === undefined) return [];
  const takenAt = Date.parse(path.basename(newest).replace(STAMP, '$1T$2:$3:$4.$5Z'));
  const createdAt = Date.parse(new X509Certificate(readFileSync(files.caCertificate)).validFrom) + BACKDATE_MS;
  // Certificates store whole seconds. Within that second, the time of the CA's file decides.
  const isSameSecond = takenAt >= createdAt && takenAt < createdAt + 1000;
  if (takenAt >= (isSameSecond ? statSync(files.caCertificate).mtimeMs : createdAt)) return [];
  return ['The newest backup was signed under the previous CA and is no longer accepted'];
}
