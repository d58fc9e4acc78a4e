/** Starts the backup schedules of a restored cluster. */
import type { StoreKey } from '../../files/object-store.ts';
import { updateBackupState } from '../../swarm/backups/record.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { oldScheduleIn } from '../backup-store/cluster-setup.ts';
import { noteOldSchedule } from '../backup-store/old-schedule.ts';
import type { OpenDestination } from '../backup-store/destination.ts';
import { entryFor, storeSecret } from './schedule.ts';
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

export function scheduleCredentials(saved: SavedCluster): RestoredCredentials {
  const secrets = saved.setup.controller === null ? [] : renewedSecrets(saved);
  return { secrets, labels: secrets.map(({ label }) => label) };
}

/** Stores the schedules that the cluster lacks. Returns warnings. */
export async function resumeSchedules(ws: Workspace, swarm: Swarm, saved: SavedCluster): Promise<string[]> {
  const { schedule } = saved.setup;
  if (schedule !== null) {
    const entry = renewedSecrets(saved).length === 0 ? schedule.entry : entryFor(schedule.entry, saved.destination);
    await updateBackupState(swarm, (state, now) =>
      state.schedule === null
        ? { schedule: { ...schedule, entry }, dueAt: Math.max(now, saved.takenAt + schedule.everyMs), compactedAt: now }
        : {},
    );
  }

  const old = oldScheduleIn(saved.setup);
  return old === null ? [] : [await noteOldSchedule(ws, swarm, old)];
}
