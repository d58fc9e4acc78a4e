/** The cluster's facts about its backups: the key's ID, the default destination and the schedule. */
import * as v from 'valibot';

import { BeltError, cmd, failureIn } from '../../errors.ts';
import { STORE_SETTINGS } from '../../planning/backups/specification.ts';
import { type Facts, type FactValues, withValues } from '../../planning/facts/fact.ts';
import { retiredIn, unfinishedIn } from '../../planning/facts/withdrawals.ts';
import { clusterExists } from '../../state/cluster.ts';
import { type BackupState, readBackupState, type StoredSchedule } from '../../swarm/backups/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { lastKnownRecords } from '../../swarm/volumes/data-record.ts';
import { readFactsCache, updateFactsCache } from '../../workspace/facts/cache.ts';
import { learnFacts, factsRecord } from '../../workspace/facts/learn.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { keyIdOf, type WriterKeys } from '../../swarm/backups/keys.ts';

export const KEY_FACT = 'backup-key';
/** The withdrawal of the backup key, and its line in a plan. */
export const BACKUP_KEY = 'backup-key';
export const REPLACE_BACKUP_KEY = 'replace the backup key (then replace your saved copies of backup.key)';
export const DESTINATION_FACT = 'backup-destination';
/** The name of the controller's secret that has the schedule's keys. */
export const STORE_SECRET = 'backup-store';

const SCHEDULE = { by: 'the backup schedule', isInherited: true } as const;

/** `scheduledTo` is the destination of the schedule that is known to use this key. */
const SharedKey = v.object({ id: v.pipe(v.string(), v.regex(/^[0-9a-f]{16}$/)), scheduledTo: v.nullable(v.string()) });
export const SharedDestination = v.object({
  to: v.pipe(v.string(), v.regex(/^(s3:\/)?\/\P{Cc}{0,4096}$/u)),
  ...STORE_SETTINGS,
});
export type SharedDestination = v.InferOutput<typeof SharedDestination>;

export function sharedKey(facts: Facts): v.InferOutput<typeof SharedKey> | undefined {
  const value = facts[KEY_FACT]?.value;
  return v.is(SharedKey, value) ? value : undefined;
}

/** Throws `refused`, because a former holder could read the new backup. */
export function refuseRetiredKey(ws: WorkspaceView, keys: WriterKeys): void {
  const { facts } = readFactsCache(ws);
  const retired = retiredIn(facts, BACKUP_KEY);
  if (!retired.includes(keyIdOf(keys))) return;

  if (!retired.includes(sharedKey(facts)?.id ?? keyIdOf(keys)) && !(BACKUP_KEY in unfinishedIn(facts)))
    throw new BeltError('refused', 'That backup key is retired, and the cluster has a newer one', {
      hint: {
        commands: [cmd`belt cluster export --help`],
        text: 'Copy the current key from your safe, or import an export with --with-keys.',
      },
    });
  throw new BeltError('refused', 'Backups are paused until belt access finish has replaced their retired key', {
    hint: cmd`belt access finish`,
  });
}

export function sharedDestination(ws: WorkspaceView): SharedDestination | undefined {
  const value = readFactsCache(ws).facts[DESTINATION_FACT]?.value;
  return v.is(SharedDestination, value) ? value : undefined;
}

export function factsOfSchedule({ entry, declared }: StoredSchedule): FactValues {
  const { to, endpoint, region } = entry;
  return { [DESTINATION_FACT]: { to, endpoint, region }, backup: declared ?? entry };
}

/** Caches what the running schedule shows, because an earlier release sets it without recording any fact. */
export function cacheScheduled(ws: WorkspaceView, values: FactValues): void {
  const author = { ...SCHEDULE, at: ws.ports.now() };
  updateFactsCache(ws, ({ facts }) => ({ facts: withValues(facts, values, author) }));
}

/** Returns the record `backups` as any reachable manager has it, or null, and updates the cached facts. */
export async function learnBackupState(ws: WorkspaceView): Promise<BackupState | null> {
  if (!clusterExists(ws.home, ws.clusterName)) return null;
  const learn = async (swarm: Swarm): Promise<BackupState> => {
    const hasLeader = (await swarm.survey()).leader !== null;
    const records = hasLeader ? swarm : lastKnownRecords(swarm);
    await learnFacts(ws, records);
    const state = await readBackupState(records);
    if (hasLeader && state.schedule !== null) cacheScheduled(ws, factsOfSchedule(state.schedule));
    return state;
  };
  return withSwarm(ws, ws.cluster(), learn).catch((error: unknown) =>
    failureIn(error).code === 'state_newer' ? Promise.reject(error) : null,
  );
}

/** The controller supplies the facts of a schedule that an earlier release has set. The next run repeats a failure. */
export async function recordSchedule(swarm: Swarm, schedule: StoredSchedule, keys: WriterKeys): Promise<void> {
  const values = { ...factsOfSchedule(schedule), [KEY_FACT]: { id: keyIdOf(keys), scheduledTo: schedule.entry.to } };
  await factsRecord
    .update(swarm, (record, at) => ({
      ...record,
      facts: { ...withValues({}, values, { ...SCHEDULE, at }), ...record.facts },
    }))
    .catch(failureIn);
}
