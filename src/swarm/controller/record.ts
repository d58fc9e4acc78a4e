/** The cluster's records of the controller on its managers: how it is installed, and where it is active. */
import * as v from 'valibot';

import { ClusterRecord, type RecordClient } from '../records/cluster-record.ts';

const Duration = v.pipe(v.number(), v.minValue(0));

const Installation = v.object({
  /** Identifies the installed files. A manager with another revision never becomes active. */
  revision: v.pipe(v.string(), v.regex(/^[0-9a-f]{16}$/)),
  /** `VERSION+COMMIT` of the installed belt. */
  version: v.string(),
  everyMs: Duration,
  drainMs: Duration,
  /** The cluster's configuration as it was last applied, as YAML without secrets. */
  config: v.string(),
  /** The node IDs of the managers that have this revision, by name. */
  managers: v.record(v.string(), v.string()),
});
export type Installation = v.InferOutput<typeof Installation>;

/** Times are the leader's, in ms since 1970. */
const Activity = v.object({
  /** The name of the manager whose controller is active. */
  active: v.nullable(v.string()),
  heartbeatAt: v.number(),
  checkedAt: v.nullable(v.number()),
  /** Why the last check failed. */
  problem: v.nullable(v.string()),
});
export type Activity = v.InferOutput<typeof Activity>;
export const INACTIVE: Activity = { active: null, heartbeatAt: 0, checkedAt: null, problem: null };

export const installationRecord = new ClusterRecord<Installation | null>('controller', v.nullable(Installation), {
  empty: null,
});
export const activityRecord = new ClusterRecord('controller-activity', Activity, {
  empty: INACTIVE,
  invalid: INACTIVE,
});

/** Null if the controller is not installed. */
export async function readInstallation(swarm: RecordClient): Promise<Installation | null> {
  return await installationRecord.value(swarm);
}

/** What the released controller's records have no keys for. It applies only to the installation's `revision`. */
const Health = v.object({
  version: v.literal(1),
  revision: v.string(),
  /** False if the controller has no cloud credentials and only runs its duties. */
  heals: v.boolean(),
  /** The end of the last successful check, by the leader's clock. It is updated about once a minute. */
  succeededAt: v.nullable(v.number()),
  /** Why each failing duty fails, by its name. */
  duties: v.record(v.string(), v.string()),
});
export type ControllerHealth = v.InferOutput<typeof Health>;

export const healthRecord = new ClusterRecord<ControllerHealth | null>('controller-health', v.nullable(Health), {
  empty: null,
});

export async function readHealth(swarm: RecordClient, { revision }: Installation): Promise<ControllerHealth> {
  const stored = await healthRecord.value(swarm);
  return stored?.revision === revision ? stored : { version: 1, revision, heals: true, succeededAt: null, duties: {} };
}
