/** The options that the `belt backup` commands share. */
import { flag, IDENTITY, text } from '../options.ts';
import { BeltError } from '../../errors.ts';
import type { DestinationChoice } from '../../operations/backup-store/destination.ts';
import { parseBackupOption } from '../../operations/backup-schedules/schedule.ts';
import { KeepPolicy } from '../../planning/backups/specification.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { StoreKey } from '../../files/object-store.ts';
import { checkStoreFlags } from '../../operations/backup-store/store-flags.ts';

export const BACKUP_STORE = {
  ...IDENTITY,
  endpoint: text('URL of an S3-compatible store (default: $BELT_BACKUP_ENDPOINT)'),
  region: text('Region of the store (default: $BELT_BACKUP_REGION)'),
  'store-key': flag("Read the store's access key ID and secret from stdin (default: from the environment)"),
} as const;

export const BACKUP_FROM = {
  from: text("Directory or s3://BUCKET/PREFIX (default: the schedule's, or the last one used)"),
  ...BACKUP_STORE,
} as const;

/** For the commands that only read a backup. */
export const BACKUP_SOURCE = {
  ...BACKUP_FROM,
  from: text("Directory, s3://BUCKET/PREFIX or backup file (default: the schedule's, or the last one used)"),
} as const;

export const BACKUP_FORCE = {
  force: flag('Accept a backup that is damaged, or whose signer is no longer trusted'),
} as const;

type StoreFlags = { readonly [name in 'from' | 'identity' | 'endpoint' | 'region']?: string | undefined } & {
  readonly 'store-key': boolean;
};

const KEY_BYTES_MAX = 4096;

async function readStoreKey({ ports }: WorkspaceView): Promise<StoreKey> {
  const [id, secret, ...more] = ((await ports.readStdin?.(KEY_BYTES_MAX)) ?? '')
    .split(/\s+/)
    .filter((word) => word !== '');
  if (id !== undefined && secret !== undefined && more.length === 0) return { id, secret };
  throw new BeltError('usage', '--store-key requires an access key ID and a secret on stdin, separated by whitespace', {
    hint: 'For example: echo "$ID $SECRET" | belt backup schedule --every 6h --to s3://BUCKET/PREFIX --store-key',
  });
}

export async function readDestination(ws: WorkspaceView, args: StoreFlags): Promise<DestinationChoice> {
  const { from, identity, endpoint, region } = args;
  // As a location, `latest` would stand for the newest backup anywhere.
  const location = from === 'latest' ? './latest' : from;
  checkStoreFlags(ws, { endpoint, region });
  return { location, identity, endpoint, region, key: args['store-key'] ? await readStoreKey(ws) : undefined };
}

/** `10` keeps only the last ten. In `last=3,weekly=8`, the other periods have their defaults. Throws `usage`. */
export function readKeep(typed: string | undefined): KeepPolicy | undefined {
  if (typed === undefined) return undefined;
  if (/^\d+$/.test(typed)) return parseBackupOption(KeepPolicy, { last: Number(typed), daily: 0, weekly: 0 });
  const pairs = typed.split(',').map((pair) => {
    const [, period, count] = /^(last|daily|weekly|monthly)=(\d+)$/.exec(pair.trim()) ?? [];
    if (period === undefined)
      throw new BeltError('usage', `Invalid value '${pair}' for --keep`, {
        hint: 'Use a number, or a list such as last=6,daily=7,weekly=4,monthly=12.',
      });
    return [period, Number(count)];
  });
  return parseBackupOption(KeepPolicy, Object.fromEntries(pairs));
}
