/** The status of the backup schedule, visible to every caller that may view the cluster. */
import * as v from 'valibot';

const Count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const ShortString = v.pipe(v.string(), v.maxLength(256));

export const BackupStatus = v.object({
  everyMs: Count,
  /** How many successful backups to retain. */
  keep: Count,
  /** `s3://BUCKET/PREFIX`, `node:mg[0:2]`. */
  places: v.array(ShortString),
  /** The last successful backup, or null. `at` is in ISO 8601, and `by` is the manager that created the backup. */
  last: v.nullable(v.object({ name: ShortString, at: ShortString, bytes: Count, by: ShortString })),
  kept: Count,
  /** How many retained backups predate a change of the CA, a token or the managers. */
  outdated: Count,
  /** Why the last attempt failed. Null if it succeeded. */
  problem: v.nullable(v.pipe(v.string(), v.maxLength(4096))),
  /** True until the first backup after the schedule was set. */
  first: v.optional(v.boolean(), false),
});
export type BackupStatus = v.InferOutput<typeof BackupStatus>;
