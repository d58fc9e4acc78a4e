/** Reads the schedule of `belt swarm backup --every`. */
import { isBeltError } from '../../errors.ts';
import type { BackupSchedule } from '../../swarm-agent/protocol/backup-calls.ts';
import type { Swarm } from '../client/swarm.ts';

export type SwarmSchedule = Omit<BackupSchedule, 'left'>;

/** Null without a schedule, and if the managers' agents are too old to return it. */
export async function readSwarmSchedule(swarm: Swarm): Promise<SwarmSchedule | null> {
  if ((await swarm.cluster('cluster.status', {})).backup == null) return null;
  return swarm.cluster('backups.reseal', {}).then(
    ({ schedule }) => schedule,
    (error: unknown) => (isBeltError(error, 'bad_request') ? null : Promise.reject(error)),
  );
}
