/** Where the installed controller runs and when it last checked the cluster. */
import { isBeltError } from '../../errors.ts';
import type { RecordClient } from '../records/cluster-record.ts';
import { isVacant } from './election.ts';
import { activityRecord, readHealth, readInstallation } from './record.ts';

export interface ControllerStatus {
  /** The manager whose controller is active, or null if none is. */
  readonly active: string | null;
  readonly standby: readonly string[];
  /** The end of the last check, ISO 8601. */
  readonly checkedAt: string | null;
  /** Why the last check failed. */
  readonly problem: string | null;
  readonly version: string;
  /** False if the controller only runs schedules and notifications. */
  readonly heals: boolean;
  /** Why each failing duty fails, by its name. */
  readonly duties: Readonly<Record<string, string>>;
}

/** Null if the controller is not installed, or if the records cannot be read, as with a reader's certificate. */
export async function readControllerStatus(swarm: RecordClient): Promise<ControllerStatus | null> {
  try {
    return await requestControllerStatus(swarm);
  } catch (error) {
    if (isBeltError(error) && error.code !== 'interrupted') return null;
    throw error;
  }
}

/** Null if the controller is not installed. */
export async function requestControllerStatus(swarm: RecordClient): Promise<ControllerStatus | null> {
  const installation = await readInstallation(swarm);
  const stored = installation && (await activityRecord.read(swarm));
  if (installation === null || stored === null) return null;
  const { checkedAt, problem } = stored.value;
  const { heals, duties } = await readHealth(swarm, installation);
  const active = isVacant(stored.value, installation, stored.now ?? 0) ? null : stored.value.active;
  return {
    active,
    standby: Object.keys(installation.managers).filter((name) => name !== active),
    checkedAt: checkedAt === null ? null : new Date(checkedAt).toISOString(),
    problem,
    version: installation.version,
    heals,
    duties,
  };
}
