/** Plans and applies the key `backup` of a cluster file. */
import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';

import { requireClearInterval, endBackupSchedule, setBackupSchedule } from './schedule.ts';
import type { ApplyInput } from '../declaration/resource-kind.ts';
import { describeScheduleChange, type BackupEntry } from '../../planning/backups/specification.ts';
import type { ConfigChange } from '../../config/cluster-file.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { clusterExists } from '../../state/cluster.ts';
import { withSwarm, hasSwarm } from '../../workspace/swarm-session.ts';
import { readBackupState } from '../../swarm/backups/record.ts';
import { storeAccess } from '../backup-store/store-access.ts';
import { warnOfDuration } from '../../workspace/duration.ts';
import { REPLACE_BACKUP_KEY } from '../backup-store/backup-facts.ts';
import { leavingRecipients } from './recipients.ts';
import { otherKeyError, readClusterKey } from './cluster-key.ts';

/** What a cluster file changes, as one line of its plan. A file without the key keeps the schedule. */
export async function declaredScheduleChange(
  ws: Workspace,
  entry: BackupEntry | 'off' | undefined,
): Promise<ConfigChange[]> {
  const exists = clusterExists(ws.home, ws.clusterName) && (await hasSwarm(ws));
  const schedule = exists ? (await withSwarm(ws, ws.cluster(), readBackupState)).schedule : null;
  if (entry === undefined && schedule?.declared)
    ws.tell(
      'setting_outdated',
      'The cluster file omits backup, so the schedule continues. To end it, add backup: off.',
    );
  if (entry === undefined || isDeepStrictEqual(schedule === null ? 'off' : schedule.declared, entry)) return [];

  if (entry !== 'off') requireClearInterval(entry);
  if (entry !== 'off') warnOfDuration(ws, 'backup.every', entry.every);
  const { was, becomes } = describeScheduleChange(schedule, entry);
  const replacesKey = leavingRecipients(ws, schedule, entry).length > 0;
  return [{ key: 'backup', was, becomes: replacesKey ? `${becomes}, and ${REPLACE_BACKUP_KEY}` : becomes }];
}

/** Waits only long enough to notice a store that the managers cannot reach, ms. */
const APPLY_WAIT_MS = 60_000;

/** Reports missing credentials, and a missing backup key, before any machine is created. */
export async function requireStoreAccess({ ws, sections: { backup }, changes }: ApplyInput): Promise<void> {
  if (!changes.own || typeof backup !== 'object') return;

  await storeAccess(ws, backup.to, backup);
  if (!clusterExists(ws.home, ws.clusterName) || !(await hasSwarm(ws))) return;
  const { backupKey } = ws.cluster().files;
  const hasOwnKey = existsSync(backupKey) || (backup.recipients ?? []).length > 0;
  if (!hasOwnKey && (await readClusterKey(ws)).exists) throw otherKeyError(ws, backupKey);
}

export async function applyDeclaredSchedule({ ws, sections: { backup }, changes }: ApplyInput): Promise<void> {
  if (changes.own && backup === 'off') await endBackupSchedule(ws, { isDeclared: true });
  if (changes.own && typeof backup === 'object') {
    const { first } = await setBackupSchedule(ws, { entry: backup, isDeclared: true, waitMs: APPLY_WAIT_MS });
    if (first === null)
      ws.tell('backup_note', 'The first backup is still running. belt swarm status shows its result.');
  }
}
