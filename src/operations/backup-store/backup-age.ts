/** The backups in the cluster's own folder, judged by their names without opening them. */
import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';

import type { ClusterFiles } from '../../state/cluster.ts';

const STAMP = /^(\d{4}-\d\d-\d\d)T(\d\d)-(\d\d)-(\d\d)-(\d{3})Z\.age$/;

/** The paths of the backups in the cluster's folder, oldest first. */
export function localBackups({ folder }: ClusterFiles): string[] {
  const backups = path.join(folder, 'backups');
  const names = existsSync(backups) ? readdirSync(backups).filter((name) => STAMP.test(name)) : [];
  return names.toSorted().map((name) => path.join(backups, name));
}
