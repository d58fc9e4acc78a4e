/** The two backup schedules of belt 0.8 and earlier, and the command that replaces them. Pure. */
import * as v from 'valibot';

import { type Command, cmd } from '../../hint.ts';
import type { BackupEntry } from './specification.ts';

/** What is known about a schedule that no longer runs. A state file records neither the interval nor the count. */
export const OldSchedule = v.object({
  everyMs: v.nullable(v.number()),
  keep: v.nullable(v.number()),
  /** Directories, `s3://` URLs or `node:RANGE`. */
  to: v.array(v.string()),
  /** age public keys, without the cluster's own. */
  recipients: v.array(v.string()),
});
export type OldSchedule = v.InferOutput<typeof OldSchedule>;

interface StoredOldSchedule {
  readonly everyMs: number;
  readonly keep: number;
  /** The cluster's own key is the first. */
  readonly recipients: readonly string[];
}

/** The places where a cluster or its backup stores an old schedule. */
export interface OldSchedules {
  readonly swarm: (StoredOldSchedule & { readonly places: readonly string[] }) | null;
  readonly volumes: (StoredOldSchedule & { readonly to: string | null }) | null;
  /** The one that a restore has brought back. */
  readonly restored: OldSchedule | undefined;
}

const describe = ({ everyMs, keep, recipients }: StoredOldSchedule, to: readonly string[]): OldSchedule => ({
  everyMs,
  keep,
  to: [...to],
  recipients: recipients.slice(1),
});

/** One schedule that loses nothing: it has the shortest interval and the highest count. Null if there is none. */
export function mergeOldSchedules({ swarm, volumes, restored }: OldSchedules): OldSchedule | null {
  const all: OldSchedule[] = [];
  if (swarm !== null) all.push(describe(swarm, swarm.places));
  if (volumes !== null) all.push(describe(volumes, volumes.to === null ? [] : [volumes.to]));
  if (restored !== undefined) all.push(restored);
  if (all.length === 0) return null;

  const intervals = all.flatMap(({ everyMs }) => everyMs ?? []);
  const counts = all.flatMap(({ keep }) => keep ?? []);
  return {
    everyMs: intervals.length === 0 ? null : Math.min(...intervals),
    keep: counts.length === 0 ? null : Math.max(...counts),
    to: [...new Set(all.flatMap(({ to }) => to))],
    recipients: [...new Set(all.flatMap(({ recipients }) => recipients))],
  };
}

const HOUR_MS = 3_600_000;
const MINUTE_MS = 60_000;
/** The longest interval that `belt backup schedule` accepts. The schedule of volumes had no limit. */
const EVERY_MS_MAX = 744 * HOUR_MS;

/** The value of `--every`, without rounding to a larger unit. */
export function intervalText(everyMs: number): string {
  const ms = Math.min(everyMs, EVERY_MS_MAX);
  if (ms % HOUR_MS === 0) return `${ms / HOUR_MS}h`;
  return ms % MINUTE_MS === 0 ? `${ms / MINUTE_MS}m` : `${Math.round(ms / 1000)}s`;
}

export const bucketOf = ({ to }: OldSchedule): string | undefined => to.find((one) => one.startsWith('s3://'));

interface StorePlace {
  readonly endpoint?: string | null | undefined;
  readonly region?: string | undefined;
}

function storeOptions({ endpoint, region }: StorePlace, recipients: readonly string[]): string[] {
  const words: string[] = [];
  if (endpoint) words.push('--endpoint', endpoint);
  if (region) words.push('--region', region);
  for (const recipient of recipients) words.push('--recipient', recipient);
  return words;
}

/** `place` has the endpoint of the schedule's bucket. Without a bucket, the operator must fill one in. */
export function replacementCommand(old: OldSchedule, place: StorePlace = {}): Command {
  const every = intervalText(old.everyMs ?? 6 * HOUR_MS);
  const keep = old.keep === null ? [] : ['--keep', String(old.keep)];
  const to = bucketOf(old) ?? 's3://BUCKET/PREFIX';
  return [...cmd`belt backup schedule --every ${every} --to ${to}`, ...keep, ...storeOptions(place, old.recipients)];
}

/** The command that sets the current schedule again, which clears an old one beside it. */
export function repeatCommand(entry: BackupEntry): Command {
  const keep = Object.entries(entry.keep).map(([period, count]) => `${period}=${count}`);
  const options = storeOptions(entry, entry.recipients ?? []);
  if (entry.instance_role) options.push('--instance-role');
  return [...cmd`belt backup schedule --every ${entry.every} --to ${entry.to} --keep ${keep.join(',')}`, ...options];
}
