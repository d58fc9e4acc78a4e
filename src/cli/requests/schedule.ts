/** Reads the arguments of `belt swarm backup --every`. */
import { BeltError } from '../../errors.ts';
import type { StoreKey } from '../../files/object-store.ts';
import { EVERY_MS } from '../../swarm-agent/protocol/backup-calls.ts';
import { parseDuration, warnOfDuration } from '../../workspace/duration.ts';
import { integerFlag } from '../../workspace/parse-number.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { ScheduleRequest } from '../../operations/backup-schedules/superseded/schedule-backups.ts';

export interface ScheduleArgs {
  readonly every: string;
  readonly keep: number;
  readonly to?: readonly string[] | undefined;
  readonly recipient?: readonly string[] | undefined;
  readonly endpoint?: string | undefined;
  readonly region?: string | undefined;
  readonly 'store-key': boolean;
  readonly cold: boolean;
}

const KEY_BYTES_MAX = 4096;

/** Throws `usage` if `--to` is missing, or stdin has no key. */
export async function readSchedule(ws: WorkspaceView, args: ScheduleArgs): Promise<ScheduleRequest> {
  const everyMs = parseDuration(args.every, 'every');
  if (everyMs < EVERY_MS.min) throw new BeltError('usage', `--every ${args.every} is too short: the minimum is 1m`);
  warnOfDuration(ws, '--every', args.every);
  const keep = integerFlag(args.keep, 'keep', 1000, 10);
  if (args.cold) throw new BeltError('usage', '--cold cannot be used with --every');
  if (args.to === undefined)
    throw new BeltError('usage', '--every requires --to', {
      hint: 'Use --to s3://BUCKET/PREFIX, or --to node:RANGE for the disks of managers.',
    });
  const region = args.region ?? (ws.ports.env['AWS_REGION'] || 'us-east-1');
  return {
    everyMs,
    keep,
    to: args.to,
    endpoint: args.endpoint ?? null,
    region,
    recipients: args.recipient ?? [],
    key: args['store-key'] ? await readStoreKey(ws) : null,
  };
}

export async function readStoreKey({ ports }: WorkspaceView): Promise<StoreKey> {
  const [id, secret, ...more] = ((await ports.readStdin?.(KEY_BYTES_MAX)) ?? '')
    .split(/\s+/)
    .filter((word) => word !== '');
  if (id !== undefined && secret !== undefined && more.length === 0) return { id, secret };
  throw new BeltError('usage', '--store-key requires an access key ID and a secret on stdin, separated by whitespace', {
    hint: 'For example: echo "$ID $SECRET" | belt backup schedule --every 6h --to s3://BUCKET/PREFIX --store-key',
  });
}
