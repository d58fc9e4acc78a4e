/** The managers' backup schedule of belt 0.8 and earlier, visible to every caller that may view the cluster. */
import * as v from 'valibot';

const Count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const ShortString = v.pipe(v.string(), v.maxLength(256));

export const BackupStatus = v.object({
  everyMs: Count,
  /** How many successful backups to retain. */
  keep: Count,
  /** `s3://BUCKET/PREFIX`, `node:mg[0:2]`. */
  places: v.array(ShortString),
  /** age public keys. Agents of belt 0.8 do not report them. */
  recipients: v.optional(v.array(v.string()), []),
  /** The last successful backup, or null. `at` is in ISO 8601. */
  last: v.nullable(v.object({ at: ShortString })),
});
export type BackupStatus = v.InferOutput<typeof BackupStatus>;
