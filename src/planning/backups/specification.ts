/** The key `backup` of a cluster file. Pure. */
import * as v from 'valibot';

import { durationMs } from '../../input/duration.ts';

const count = (least: number, what: string) =>
  v.pipe(v.number(), v.integer(), v.minValue(least), v.maxValue(1000), v.description(what));

export const KeepPolicy = v.strictObject({
  last: v.optional(count(1, 'Number of most recent backups to keep'), 6),
  daily: v.optional(count(0, 'Number of days for which to keep one backup'), 7),
  weekly: v.optional(count(0, 'Number of weeks for which to keep one backup'), 4),
  monthly: v.optional(count(0, 'Number of months for which to keep one backup'), 0),
});
export type KeepPolicy = v.InferOutput<typeof KeepPolicy>;

/** `keep: 10`, which means the same as `--keep 10`. */
const KeepCount = v.pipe(
  count(1, 'Keep only this number of most recent backups'),
  v.transform((last): KeepPolicy => ({ last, daily: 0, weekly: 0, monthly: 0 })),
);

export const STORE_SETTINGS = {
  endpoint: v.optional(
    v.pipe(
      v.string(),
      v.regex(/^https?:\/\/[^\s@?#]{1,500}$/, 'must be a URL without credentials, such as https://s3.example.com'),
      v.check((text) => URL.canParse(text), 'must be a valid URL'),
      v.description('URL of an S3-compatible store'),
    ),
  ),
  region: v.optional(
    v.pipe(v.string(), v.regex(/^[\w-]{1,40}$/, 'must be a region name'), v.description('Region of the store')),
  ),
};

export const BackupEntry = v.strictObject({
  to: v.pipe(
    v.string(),
    v.regex(
      /^s3:\/\/[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](\/[\w./-]*)?$/,
      'must be s3://BUCKET/PREFIX, because the managers write the backups',
    ),
    v.description('Destination, as s3://BUCKET/PREFIX'),
  ),
  every: v.pipe(
    v.string(),
    v.check(
      (text) => durationMs(text) >= 60_000 && durationMs(text) <= 31 * 86_400_000,
      'must be a duration from 1m to 744h',
    ),
    v.description('Interval, such as 1h'),
  ),
  keep: v.optional(v.union([KeepPolicy, KeepCount]), {}),
  ...STORE_SETTINGS,
  instance_role: v.optional(
    v.pipe(v.boolean(), v.description('The managers use their EC2 instance role instead of an access key')),
  ),
  recipients: v.optional(
    v.pipe(
      v.array(v.pipe(v.string(), v.regex(/^age1[0-9a-z]+$/, 'must be an age public key'))),
      v.maxLength(16),
      v.description('Additional age public keys that can decrypt the backups'),
    ),
  ),
});
export type BackupEntry = v.InferOutput<typeof BackupEntry>;

/** `the last 6, 7 daily, 4 weekly`. */
const describeKeep = ({ last, ...periods }: KeepPolicy): string =>
  [
    `the last ${last}`,
    ...Object.entries(periods).flatMap(([name, number]) => (number > 0 ? `${number} ${name}` : [])),
  ].join(', ');

export const describeSchedule = ({ every, to, keep }: BackupEntry): string =>
  `every ${every} to ${to}, keeping ${describeKeep(keep)}`;

/** Both sides of a plan's line, with every setting that differs. `declared` is null for a schedule from a command. */
export function describeScheduleChange(
  current: { readonly entry: BackupEntry; readonly declared: BackupEntry | null } | null,
  wanted: BackupEntry | 'off',
): { readonly was: string | undefined; readonly becomes: string } {
  const before = current?.declared ?? current?.entry;
  if (wanted === 'off') return { was: before && describeSchedule(before), becomes: wanted };
  if (before === undefined) return { was: undefined, becomes: describeSchedule(wanted) };

  const keys = ['endpoint', 'region', 'instance_role', 'recipients'] as const;
  const changed = keys.filter((key) => String(before[key]) !== String(wanted[key]));
  const describe = (entry: BackupEntry): string =>
    [describeSchedule(entry), ...changed.map((key) => `${key} ${entry[key] ?? 'not set'}`)].join(', ');

  const was = describe(before);
  const becomes = describe(wanted);
  return { was, becomes: was === becomes ? `${becomes}, managed by the cluster file` : becomes };
}

/** Why a restore pauses the groups. The next `belt apply` resumes those with this reason. */
export const RESTORED_PAUSE = 'restored from a backup, until the next belt apply';
