/** Starts the backup schedules of a restored cluster. */
import { existsSync } from 'node:fs';

import type { StoreKey } from '../../files/object-store.ts';
import { updateBackupState } from '../../swarm/backups/record.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { oldScheduleIn } from '../backup-store/cluster-setup.ts';
import { noteOldSchedule } from '../backup-store/old-schedule.ts';
import {
  type DestinationChoice,
  keyLocation,
  type OpenDestination,
  openDestination,
} from '../backup-store/destination.ts';
import { entryFor, readBackupSchedule, storeSecret } from './schedule.ts';
import type { RestoredCredentials } from '../declaration/resource-kind.ts';
import type { SavedCluster } from '../declaration/resource-kind.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { keyIdOf, writerKeysOf } from '../../swarm/backups/keys.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { sharedKey } from '../backup-store/backup-facts.ts';
import { identitiesFor } from '../backup-store/backup-files.ts';
import { clusterIdentity } from './cluster-key.ts';
import { failureIn } from '../../errors.ts';
import type { SecretChange } from '../controller/setup.ts';
import { clusterFiles } from '../../state/cluster.ts';

/** The folder of the cluster's backup key, if that has replaced the key of the restored backup. Otherwise null. */
async function laterFolder(ws: Workspace, { destination }: SavedCluster): Promise<OpenDestination | null> {
  const id = sharedKey(readFactsCache(ws).facts)?.id;
  const { backupKey } = clusterFiles(ws.home, ws.clusterName);
  if (id === undefined || id === keyIdOf(destination.keys) || !existsSync(backupKey)) return null;

  const identity = await clusterIdentity({ id, recipients: [] }, identitiesFor(ws, undefined));
  if (identity === undefined) return null;
  const keys = await writerKeysOf(identity);
  return { ...destination, keys, to: keyLocation(destination.to, keys) };
}

/**
 * Where the schedule continues, or null if the backup's own secret applies. The key that has just read the destination is
 * known to work, while the one in the backup may have been replaced.
 */
async function renewedTarget(ws: Workspace, saved: SavedCluster): Promise<OpenDestination | null> {
  const { setup, destination } = saved;
  if (setup.schedule?.entry.to !== destination.to) return null;

  const later = await laterFolder(ws, saved);
  const canRenew = permanentKey(destination) !== null || (later !== null && setup.schedule.entry.instance_role);
  return canRenew ? (later ?? destination) : null;
}

const permanentKey = ({ access }: OpenDestination): StoreKey | null =>
  access === null || access.key === 'role' || access.key.token !== undefined ? null : access.key;

export async function scheduleCredentials(ws: Workspace, saved: SavedCluster): Promise<RestoredCredentials> {
  const target = saved.setup.controller === null ? null : await renewedTarget(ws, saved);
  const secrets = target === null ? [] : [storeSecret(target, saved.setup.schedule?.entry.instance_role)];
  return { secrets, labels: secrets.map(({ label }) => label) };
}

/** What a new controller requires to continue the schedule. Only warns if this computer cannot open its destination. */
export async function scheduleSecrets(ws: Workspace, choice: DestinationChoice = {}): Promise<SecretChange[]> {
  const entry = await readBackupSchedule(ws);
  if (entry === null) return [];

  try {
    const destination = await openDestination(ws, { ...choice, ...entry, location: entry.to });
    return [storeSecret(destination, entry.instance_role)];
  } catch (error) {
    ws.tell('controller_problem', `Failed to renew the controller's key to the backups: ${failureIn(error).message}`);
    return [];
  }
}

/** Stores the schedules that the cluster lacks. Returns warnings. */
export async function resumeSchedules(ws: Workspace, swarm: Swarm, saved: SavedCluster): Promise<string[]> {
  const { schedule } = saved.setup;
  const target = await renewedTarget(ws, saved);
  if (schedule !== null && target === null && (await laterFolder(ws, saved)) !== null)
    return ["Scheduled backups are off, because the backup's schedule has a retired key. Set the schedule again."];

  if (schedule !== null) {
    const entry = target === null ? schedule.entry : entryFor(schedule.entry, target);
    await updateBackupState(swarm, (state, now) =>
      state.schedule === null
        ? { schedule: { ...schedule, entry }, dueAt: Math.max(now, saved.takenAt + schedule.everyMs), compactedAt: now }
        : {},
    );
  }

  const old = oldScheduleIn(saved.setup);
  return old === null ? [] : [await noteOldSchedule(ws, swarm, old)];
}
