/** Starts the backup schedules of a restored cluster. */
import { parseStoreUrl, type StoreKey } from '../../files/object-store.ts';
import type { BackupPlace } from '../../swarm-agent/protocol/backup-calls.ts';
import { updateBackupState } from '../../swarm/backups/record.ts';
import { updateVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { storeSwarmSchedule } from './superseded/schedule-backups.ts';
import type { OpenDestination } from '../backup-store/destination.ts';
import { entryFor, storeSecret } from './schedule.ts';
import { isStoreUrl } from '../backup-store/store-access.ts';
import type { RestoredCredentials } from '../declaration/resource-kind.ts';
import type { SavedCluster } from '../declaration/resource-kind.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';

/** The key that has just read the destination is known to work, while the one in the backup may have been replaced. */
function renewedSecrets({ setup: { schedule }, destination }: SavedCluster): ReturnType<typeof storeSecret>[] {
  return schedule?.entry.to === destination.to && permanentKey(destination) !== null
    ? [storeSecret(destination, schedule.entry.instance_role)]
    : [];
}

const permanentKey = ({ access }: OpenDestination): StoreKey | null =>
  access === null || access.key === 'role' || access.key.token !== undefined ? null : access.key;

/** The schedule of `belt swarm backup --every` can continue if the restore has the key of all its buckets. */
function canResumeSwarmSchedule({ setup, destination }: SavedCluster): boolean {
  const bucket = permanentKey(destination) === null ? null : parseStoreUrl(destination.to).bucket;
  const isKnown = ({ to, endpoint }: BackupPlace): boolean =>
    !isStoreUrl(to) || (parseStoreUrl(to).bucket === bucket && endpoint === destination.access?.endpoint);
  return setup.swarmSchedule?.places.every(isKnown) === true;
}

const swarmScheduleKey = (inputs: SavedCluster): StoreKey | null =>
  canResumeSwarmSchedule(inputs) && inputs.setup.swarmSchedule?.places.some(({ to }) => isStoreUrl(to))
    ? permanentKey(inputs.destination)
    : null;

export function scheduleCredentials(saved: SavedCluster): RestoredCredentials {
  const { controller, volumeSchedule } = saved.setup;
  const secrets = controller === null ? [] : renewedSecrets(saved);
  const labels = secrets.map(({ label }) => label);
  if (controller !== null && isStoreUrl(volumeSchedule?.to ?? ''))
    labels.push("The store's access key for the schedule of belt volume backup");
  if (swarmScheduleKey(saved) !== null) labels.push("The store's access key for the schedule of belt swarm backup");
  return { secrets, labels };
}

/** Stores the schedules that the cluster lacks. Returns warnings. */
export async function resumeSchedules(ws: Workspace, swarm: Swarm, saved: SavedCluster): Promise<string[]> {
  const { schedule, volumeSchedule, swarmSchedule } = saved.setup;
  if (schedule !== null) {
    const entry = renewedSecrets(saved).length === 0 ? schedule.entry : entryFor(schedule.entry, saved.destination);
    await updateBackupState(swarm, (state, now) =>
      state.schedule === null
        ? { schedule: { ...schedule, entry }, dueAt: Math.max(now, saved.takenAt + schedule.everyMs), compactedAt: now }
        : {},
    );
  }

  if (volumeSchedule !== null)
    await updateVolumeBackups(swarm, (record, now) => ({
      ...record,
      schedule: record.schedule ?? { ...volumeSchedule, dueAt: now + volumeSchedule.everyMs, problem: null },
    }));

  if (swarmSchedule === null) return [];
  if (!canResumeSwarmSchedule(saved))
    return [
      `The schedule to ${swarmSchedule.places.map(({ to }) => to).join(', ')} has a key of its own. Set it again with belt swarm backup --every.`,
    ];
  await storeSwarmSchedule(ws, swarm, swarmSchedule, swarmScheduleKey(saved));
  return [];
}
