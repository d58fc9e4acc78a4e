/** What status and doctor report about the backup key, and about a schedule that has ended. */
import { existsSync } from 'node:fs';

import { authorOf, type Fact } from '../../planning/facts/fact.ts';
import type { BackupState } from '../../swarm/backups/record.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { learnFacts } from '../../workspace/facts/learn.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { learnBackupState, sharedDestination, sharedKey } from '../backup-store/backup-facts.ts';
import { cmd } from '../../hint.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import { readAdoption } from '../../state/adoption.ts';
import type { ClusterFiles } from '../../state/cluster.ts';

/** How long the deliberate end of a schedule is reported, and therefore notified, ms. */
const ENDED_MS = 86_400_000;

function endedSchedule(fact: Fact | undefined, now: number): Problem[] {
  if (fact === undefined || (fact.value === 'off' && now - fact.at > ENDED_MS)) return [];
  const cause = fact.value === 'off' ? 'they were disabled by' : 'the cluster no longer has the schedule set by';
  const message = `Scheduled backups are off: ${cause} ${authorOf(fact)}`;
  return [warning('backup/off', message, cmd`belt backup schedule --help`)];
}

/** A folder that has the other keys is meant to restore the cluster. A lost folder's key has its own problem. */
function missingKey({ ports }: WorkspaceView, files: ClusterFiles): Problem[] {
  if (!existsSync(files.caKey) || ports.env['BELT_CONTROLLER'] || readAdoption(files).lostBackupKey) return [];

  const message = 'This folder lacks the backup key, so it cannot restore a backup. Ask for an export with --with-keys';
  return [warning('missing-key/backup', message, cmd`belt cluster export --help`, { kind: 'key', name: 'backup' })];
}

async function otherKey(ws: WorkspaceView, id: string | undefined): Promise<Problem[]> {
  const { files } = ws.cluster();
  const file = files.backupKey;
  if (id === undefined) return [];
  if (!existsSync(file)) return missingKey(ws, files);

  const { clusterIdentity } = await import('./cluster-key.ts');
  const { ownIdentities } = await import('../../swarm/recovery/backup-keys.ts');
  const identity = await ownIdentities(file)
    .then((own) => clusterIdentity({ id, recipients: [] }, own))
    .catch(() => undefined);
  if (identity !== undefined) return [];

  const message = `${file} is not the cluster's backup key, so it does not open new backups. Ask for an export with --with-keys`;
  return [warning('outdated-key/backup', message, cmd`belt cluster export --help`, { kind: 'key', name: 'backup' })];
}

/** Also caches the schedule's destination, which a lost cluster can no longer name. */
export async function backupFindings(
  ws: WorkspaceView,
  swarm: RecordClient,
  state: BackupState | null,
): Promise<Problem[]> {
  if (state === null) return [];
  await learnFacts(ws, swarm);
  // `state` was read before the facts, so it may be the older of the two.
  if (state.schedule !== null && sharedDestination(ws)?.to !== state.schedule.entry.to) await learnBackupState(ws);

  const { facts } = readFactsCache(ws);
  const ended = state.schedule === null ? endedSchedule(facts['backup'], ws.ports.now()) : [];
  return [...ended, ...(await otherKey(ws, sharedKey(facts)?.id))];
}
