/** Starts the controller and the backup schedules of a restored cluster. */
import { parseStoreUrl, type StoreKey } from '../../files/object-store.ts';
import type { BackupEntry } from '../../planning/backups/specification.ts';
import type { BackupPlace } from '../../swarm-agent/protocol/backup-calls.ts';
import { updateBackupState } from '../../swarm/backups/record.ts';
import { updateVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { controllerCredentials, restoreController } from '../controller/ensure-controller.ts';
import { storeSwarmSchedule } from './schedule-backups.ts';
import type { OpenDestination } from '../backup-store/destination.ts';
import type { RestoreInputs } from '../recovery/restore-inputs.ts';
import { entryFor, storeSecret } from './schedule.ts';
import { isStoreUrl } from '../backup-store/store-access.ts';

export interface ResumedSchedules {
  readonly controller: readonly string[];
  readonly schedule: BackupEntry | null;
  readonly warnings: readonly string[];
}

/** The key that has just read the destination is known to work, while the one in the backup may have been replaced. */
function renewedSecrets({ setup: { schedule }, destination }: RestoreInputs): ReturnType<typeof storeSecret>[] {
  return schedule?.entry.to === destination.to && permanentKey(destination) !== null
    ? [storeSecret(destination, schedule.entry.instance_role)]
    : [];
}

const permanentKey = ({ access }: OpenDestination): StoreKey | null =>
  access === null || access.key === 'role' || access.key.token !== undefined ? null : access.key;

/** The schedule of `belt swarm backup --every` can continue if the restore has the key of all its buckets. */
function canResumeSwarmSchedule({ setup, destination }: RestoreInputs): boolean {
  const bucket = permanentKey(destination) === null ? null : parseStoreUrl(destination.to).bucket;
  const isKnown = ({ to, endpoint }: BackupPlace): boolean =>
    !isStoreUrl(to) || (parseStoreUrl(to).bucket === bucket && endpoint === destination.access?.endpoint);
  return setup.swarmSchedule?.places.every(isKnown) === true;
}

const swarmScheduleKey = (inputs: RestoreInputs): StoreKey | null =>
  canResumeSwarmSchedule(inputs) && inputs.setup.swarmSchedule?.places.some(({ to }) => isStoreUrl(to))
    ? permanentKey(inputs.destination)
    : null;

/** What {@link resumeSchedules} puts onto the managers, without values. */
export async function scheduleCredentials(ws: Workspace, inputs: RestoreInputs): Promise<string[]> {
  const { controller } = inputs.setup;
  const own =
    controller === null
      ? []
      : [...(await controllerCredentials(ws, controller)), ...renewedSecrets(inputs).map(({ label }) => label)];
  return [
    ...new Set(own),
    ...(controller !== null && isStoreUrl(inputs.setup.volumeSchedule?.to ?? '')
      ? ["The store's access key for the schedule of belt volume backup"]
      : []),
    ...(swarmScheduleKey(inputs) === null ? [] : ["The store's access key for the schedule of belt swarm backup"]),
  ];
}

export async function resumeSchedules(ws: Workspace, inputs: RestoreInputs): Promise<ResumedSchedules> {
  const { setup, destination, entry } = inputs;
  const { volumeSchedule, swarmSchedule } = setup;
  const secrets = renewedSecrets(inputs);
  const schedule = setup.schedule && {
    ...setup.schedule,
    entry: secrets.length === 0 ? setup.schedule.entry : entryFor(setup.schedule.entry, destination),
  };
  const warnings: string[] = [];
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    if (schedule !== null)
      await updateBackupState(swarm, (state, now) =>
        state.schedule === null
          ? { schedule, dueAt: Math.max(now, entry.manifest.takenAt + schedule.everyMs), compactedAt: now }
          : {},
      );
    if (volumeSchedule !== null)
      await updateVolumeBackups(swarm, (record, now) => ({
        ...record,
        schedule: record.schedule ?? { ...volumeSchedule, dueAt: now + volumeSchedule.everyMs, problem: null },
      }));
    if (swarmSchedule === null) return;
    if (canResumeSwarmSchedule(inputs)) await storeSwarmSchedule(ws, swarm, swarmSchedule, swarmScheduleKey(inputs));
    else
      warnings.push(
        `The schedule to ${swarmSchedule.places.map(({ to }) => to).join(', ')} has a key of its own. Set it again with belt swarm backup --every.`,
      );
  });
  const controller = setup.controller === null ? [] : await restoreController(ws, setup.controller, secrets);
  return { controller, schedule: schedule?.entry ?? null, warnings };
}
