/** What status and doctor report about the backup key, and about a schedule that has ended. */
import { existsSync } from 'node:fs';

import { failureIn } from '../../errors.ts';
import { authorOf, type Fact } from '../../planning/facts/fact.ts';
import type { BackupState } from '../../swarm/backups/record.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { learnFacts } from '../../workspace/facts/learn.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { learnBackupState, sharedDestination, sharedKey } from '../backup-store/backup-facts.ts';

/** How long the deliberate end of a schedule is reported, and therefore notified, ms. */
const ENDED_MS = 86_400_000;

interface BackupFinding {
  readonly finding: 'outdated key' | 'backups off';
  readonly message: string;
  readonly next: string;
}

function endedSchedule(fact: Fact | undefined, now: number): BackupFinding[] {
  if (fact === undefined || (fact.value === 'off' && now - fact.at > ENDED_MS)) return [];
  const cause = fact.value === 'off' ? 'they were disabled by' : 'the cluster no longer has the schedule set by';
  const message = `Scheduled backups are off: ${cause} ${authorOf(fact)}`;
  return [{ finding: 'backups off', message, next: 'belt backup schedule --help' }];
}

/** A folder without a key is not reported, because most operators are not meant to have it. */
async function otherKey(file: string, id: string | undefined): Promise<BackupFinding[]> {
  if (id === undefined || !existsSync(file)) return [];
  const { clusterIdentity } = await import('./cluster-key.ts');
  const { ownIdentities } = await import('../../swarm/recovery/backup-keys.ts');
  const identity = await ownIdentities(file)
    .then((own) => clusterIdentity({ id, recipients: [] }, own))
    .catch(() => undefined);
  if (identity !== undefined) return [];

  const message = `${file} is not the cluster's backup key, so it does not open new backups. Ask for an export with --with-keys`;
  return [{ finding: 'outdated key', message, next: 'belt cluster export --help' }];
}

/** Also caches the schedule's destination, which a lost cluster can no longer name. */
export async function backupFindings(
  ws: WorkspaceView,
  swarm: RecordClient,
  state: BackupState | null,
): Promise<BackupFinding[]> {
  if (state === null || (await learnFacts(ws, swarm).catch(failureIn))) return [];
  // `state` was read before the facts, so it may be the older of the two.
  if (state.schedule !== null && sharedDestination(ws)?.to !== state.schedule.entry.to) await learnBackupState(ws);

  const { facts } = readFactsCache(ws);
  const ended = state.schedule === null ? endedSchedule(facts['backup'], ws.ports.now()) : [];
  return [...ended, ...(await otherKey(ws.cluster().files.backupKey, sharedKey(facts)?.id))];
}
