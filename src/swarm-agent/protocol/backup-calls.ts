/** The calls for the managers' backup schedule of belt 0.8 and earlier, and for its files. Part of the table in `calls.ts`. */
import * as v from 'valibot';

import { changedReply, type CallSpec } from './call-spec.ts';
import { Count, MachineName, ShortText } from '../../schemas/shapes.ts';

/** A timestamp that serves as the file name: `2026-12-20T01-02-03-004Z`. */
const BackupName = v.pipe(v.string(), v.regex(/^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d-\d{3}Z$/));

/** A backup destination. */
const BackupPlace = v.object({
  /** `s3://BUCKET/PREFIX`, or `node:` with a range: on the disks of these managers. */
  to: v.pipe(v.string(), v.regex(/^(s3:\/\/|node:)/), v.maxLength(1024)),
  /** The managers' names. Empty for an object store. */
  nodes: v.pipe(v.array(MachineName), v.maxLength(99)),
  /** The object store's endpoint. Null means Amazon S3. */
  endpoint: v.nullable(v.pipe(v.string(), v.url(), v.maxLength(512))),
  region: ShortText,
});
export type BackupPlace = v.InferOutput<typeof BackupPlace>;

/** The minimum and maximum backup interval, in ms. */
const EVERY_MS = { min: 60_000, max: 31 * 86_400_000 } as const;

export const BackupSchedule = v.object({
  everyMs: v.pipe(Count, v.minValue(EVERY_MS.min), v.maxValue(EVERY_MS.max)),
  /** How many successful backups each destination retains. */
  keep: v.pipe(Count, v.minValue(1), v.maxValue(1000)),
  places: v.pipe(v.array(BackupPlace), v.minLength(1), v.maxLength(8)),
  /** The age public keys to encrypt for. */
  recipients: v.pipe(
    v.array(v.pipe(v.string(), v.regex(/^age1[0-9a-z]+$/), v.maxLength(2048))),
    v.minLength(1),
    v.maxLength(16),
  ),
});
export type BackupSchedule = v.InferOutput<typeof BackupSchedule>;

/** The maximum number of backup bytes per response. */
export const PART_BYTES = 2 * 1024 * 1024;

export const BACKUP_CALLS = {
  'backups.schedule': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ schedule: v.null() }),
    result: changedReply,
    does: 'remove the backup schedule of an earlier release',
  },
  /** Without `name`, only returns the list. */
  'node.backups': {
    plane: 'node',
    roles: ['operator'],
    write: false,
    params: v.object({ name: v.optional(BackupName), offset: v.optional(Count, 0) }),
    result: v.object({
      backups: v.array(v.object({ name: BackupName, bytes: Count })),
      /** Base64. */
      part: v.string(),
    }),
    does: 'list the encrypted backups on this machine, or read part of one',
  },
} as const satisfies Record<string, CallSpec>;
