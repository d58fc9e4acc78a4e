/** The calls about backups that managers make by themselves: a part of the table in `calls.ts`. */
import * as v from 'valibot';

import { changedReply, type CallSpec } from './call-spec.ts';
import { Count, MachineName, ShortText } from './shapes.ts';

/** A time, as it names the file: `2026-12-20T01-02-03-004Z`. */
const BackupName = v.pipe(v.string(), v.regex(/^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d-\d{3}Z$/));

/** Where backups go. */
const BackupPlace = v.object({
  /** `s3://BUCKET/PREFIX`, or `node:` with a range: on the disks of these managers. */
  to: v.pipe(v.string(), v.regex(/^(s3:\/\/|node:)/), v.maxLength(1024)),
  /** Names of the managers; empty where it is a store. */
  nodes: v.pipe(v.array(MachineName), v.maxLength(99)),
  /** Of the store; null: Amazon's. */
  endpoint: v.nullable(v.pipe(v.string(), v.url(), v.maxLength(512))),
  region: ShortText,
});
export type BackupPlace = v.InferOutput<typeof BackupPlace>;

/** Least and longest time between two backups, ms. */
export const EVERY_MS = { least: 60_000, most: 31 * 86_400_000 } as const;

export const BackupSchedule = v.object({
  everyMs: v.pipe(Count, v.minValue(EVERY_MS.least), v.maxValue(EVERY_MS.most)),
  /** Good ones that are kept in each place. */
  keep: v.pipe(Count, v.minValue(1), v.maxValue(1000)),
  places: v.pipe(v.array(BackupPlace), v.minLength(1), v.maxLength(8)),
  /** Public keys of age. */
  recipients: v.pipe(
    v.array(v.pipe(v.string(), v.regex(/^age1[0-9a-z]+$/), v.maxLength(2048))),
    v.minLength(1),
    v.maxLength(16),
  ),
  /** What an operator knows of the cluster, packed and sealed for the recipients, base64. */
  left: v.pipe(v.string(), v.maxLength(45_000)),
});
export type BackupSchedule = v.InferOutput<typeof BackupSchedule>;

/** Bytes of a backup that one answer carries. */
export const PART_BYTES = 2 * 1024 * 1024;

export const BACKUP_CALLS = {
  /** `key`: of the store, sealed by the managers; left out, each manager's machine has a role of its own. */
  'backups.schedule': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({
      schedule: v.nullable(BackupSchedule),
      key: v.optional(v.nullable(v.object({ id: ShortText, secret: ShortText })), null),
    }),
    result: changedReply,
    does: 'set or remove the backup schedule',
  },
  /** Without `left`, only returns the schedule. `backUp`: take a backup with the new part at once. */
  'backups.reseal': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ left: v.optional(BackupSchedule.entries.left), backUp: v.optional(v.boolean(), false) }),
    result: v.object({ schedule: v.nullable(v.omit(BackupSchedule, ['left'])) }),
    does: "replace the operator's part of scheduled backups",
  },
  /**
   * Starts a backup, or reports its progress if the name is repeated. `index`: what it must include. `drop`: older
   * backups to delete on success. `stray`: leftovers of failed attempts. `says`: why the backup or a deletion failed.
   */
  'member.backup': {
    plane: 'node',
    roles: ['manager'],
    write: false,
    params: v.object({
      name: BackupName,
      index: Count,
      drop: v.pipe(v.array(BackupName), v.maxLength(1000)),
      stray: v.optional(v.pipe(v.array(BackupName), v.maxLength(100)), []),
    }),
    result: v.object({
      state: v.picklist(['working', 'done', 'failed']),
      bytes: Count,
      says: v.pipe(v.string(), v.maxLength(4096)),
    }),
    does: 'create a scheduled backup, or report its progress',
  },
  /** Without a name the list alone. */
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
