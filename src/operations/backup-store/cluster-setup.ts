import * as v from 'valibot';

import { refuseNewerJson } from '../../files/format-version.ts';
import { mergeOldSchedules, OldSchedule } from '../../planning/backups/old-schedule.ts';
import { BackupSchedule } from '../../swarm-agent/protocol/backup-calls.ts';
import { StoredImage } from '../../swarm-agent/protocol/images.ts';
import { damagedBackup, MEMBER } from '../../swarm/recovery/encrypted-archive.ts';
import { VolumeBackups } from '../../swarm-agent/protocol/volume-backups.ts';
import { StoredSchedule } from '../../swarm/backups/record.ts';
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';

const ClusterSetup = v.object({
  version: v.literal(1),
  sshKey: v.nullable(v.object({ private: v.string(), public: v.string() })),
  records: v.record(v.string(), v.nullable(v.string())),
  schedule: v.nullable(StoredSchedule),
  /** Only belt 0.8 and earlier set these two. */
  volumeSchedule: VolumeBackups.entries.schedule,
  swarmSchedule: v.nullable(BackupSchedule),
  /** Such a schedule, if the cluster still had to replace it. */
  oldSchedule: v.optional(OldSchedule),
  controller: v.unknown(),
  images: v.array(StoredImage),
  /** The images that the services name. */
  serviceImages: v.array(v.string()),
});
export type ClusterSetup = v.InferOutput<typeof ClusterSetup>;

export function oldScheduleIn({ swarmSchedule, volumeSchedule, oldSchedule }: ClusterSetup): OldSchedule | null {
  const swarm = swarmSchedule && { ...swarmSchedule, places: swarmSchedule.places.map(({ to }) => to) };
  return mergeOldSchedules({ swarm, volumes: volumeSchedule, restored: oldSchedule });
}

export function setupOfBackup({ setup = '' }: FullBackup, file: string): ClusterSetup {
  refuseNewerJson(setup, 1, file);
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), ClusterSetup), setup);
  if (!parsed.success) throw damagedBackup(file, `${MEMBER.setup} is invalid`);
  return parsed.output;
}
