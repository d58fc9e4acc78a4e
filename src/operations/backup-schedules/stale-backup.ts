/** The problem `backup/stale`: the cluster's last backup of any format is a week old. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import path from 'node:path';

import type { JournalEntry } from '../../schemas/journal-entry.ts';
import type { ClusterFiles } from '../../state/cluster.ts';

const DAY_MS = 86_400_000;
const STALE_MS = 7 * DAY_MS;

interface KnownBackups {
  /** Newest first. */
  readonly journal: readonly JournalEntry[];
  /** The last complete backup of `belt backup`, ms since 1970. */
  readonly complete: number | undefined;
  /** The last state file that the managers of belt 0.8 or earlier wrote, in ISO 8601. */
  readonly scheduled: string | undefined;
}

/** In ms since 1970. Null if neither the cluster nor this folder knows a backup. */
export function lastBackupAt(files: ClusterFiles, { journal, complete = 0, scheduled }: KnownBackups): number | null {
  const manual = journal.find(({ action, state }) => action === 'swarm backup' && state === 'done')?.intendedAt;
  const times = [manual, scheduled].map((at) => Date.parse(at ?? '') || 0);

  // A backup without Docker's Swarm state is not journaled, so the local files count too.
  const folder = path.join(files.folder, 'backups');
  const entries = existsSync(folder) ? readdirSync(folder).map((name) => statSync(path.join(folder, name))) : [];
  return Math.max(complete, ...times, ...entries.filter((one) => one.isFile()).map(({ mtimeMs }) => mtimeMs)) || null;
}

/** Null if the last backup is recent. */
export function staleBackup(lastMs: number | null, now: number): string | null {
  if (lastMs === null) return 'The cluster has no backup';
  return now - lastMs < STALE_MS ? null : `The last backup is ${Math.floor((now - lastMs) / DAY_MS)} days old`;
}
