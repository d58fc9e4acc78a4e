/** The volume backups in `belt swarm status`. Pure. */
import { listSome } from '../../../planning/volumes/messages.ts';
import { spanOf } from '../../../range/counted.ts';
import type { VolumeBackups } from '../../../swarm-agent/protocol/volume-backups.ts';

export function volumeBackupDocument({ schedule, last }: VolumeBackups) {
  return {
    schedule: schedule && {
      everyMs: schedule.everyMs,
      keep: schedule.keep,
      to: schedule.to,
      volumes: schedule.volumes,
    },
    last: last.map(({ at, ...entry }) => ({ ...entry, at: new Date(at).toISOString() })),
  };
}

/** `Volume backups: db on node1 3 h ago; every 6 h to s3://..., keeping 10`, oldest first. Empty without any. */
export function volumeBackupLines({ schedule, last }: VolumeBackups, now: number): string[] {
  if (schedule === null && last.length === 0) return [];
  const ages = last
    .toReversed()
    .map(({ volume, node, at }) => `${volume} on ${node} ${spanOf(Math.max(0, now - at))} ago`);
  const to = schedule?.to == null ? '' : ` to ${schedule.to}`;
  const plan = schedule === null ? '' : `; every ${spanOf(schedule.everyMs)}${to}, keeping ${schedule.keep}`;
  return [`Volume backups: ${listSome(ages) || 'none yet'}${plan}`];
}
