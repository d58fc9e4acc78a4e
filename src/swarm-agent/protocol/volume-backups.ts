/** The cluster record of the volume archives of belt 0.8 and earlier, and of their schedule, which no longer runs. */
import * as v from 'valibot';

export const VOLUME_BACKUP_RECORD = 'volume-backups';
/** The paged record of the entries that do not fit into that one. */
export const OLDER_VOLUME_BACKUPS = 'volume-backup-list';

const Amount = v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(8.64e15));
const Name = v.pipe(v.string(), v.maxLength(256));
/** A directory or an `s3://` URL. Null means the `backups` directory of whoever writes the backup. */
const Destination = v.nullable(v.pipe(v.string(), v.maxLength(1024)));

/** The newest verified backup of one copy of a volume. `at` is in ms since 1970. */
export const LastBackup = v.object({ volume: Name, node: Name, at: Amount, bytes: Amount, to: Destination });
export type LastBackup = v.InferOutput<typeof LastBackup>;

const VolumeSchedule = v.object({
  everyMs: Amount,
  keep: v.pipe(Amount, v.minValue(1)),
  to: Destination,
  /** Empty for all volumes. */
  volumes: v.array(Name),
  /** age public keys. */
  recipients: v.array(v.string()),
  /** When the next run is due, ms since 1970. */
  dueAt: Amount,
  /** Why the last run failed. */
  problem: v.nullable(v.string()),
});
export type VolumeSchedule = v.InferOutput<typeof VolumeSchedule>;

export const VolumeBackups = v.object({
  version: v.literal(1),
  schedule: v.nullable(VolumeSchedule),
  /** Newest first. The oldest are stored in pages, so that the record fits into one note without compression. */
  last: v.array(LastBackup),
  /** The destinations of runs that have not ended. They may have newer backups than `last`. */
  unfinished: v.optional(v.array(Destination)),
});
export type VolumeBackups = v.InferOutput<typeof VolumeBackups>;
