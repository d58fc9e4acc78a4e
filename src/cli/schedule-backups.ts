/** `belt swarm backup --every` sets the backup schedule and prints its status. */
import { readSchedule, type ScheduleArgs } from './requests/schedule.ts';
import { backupLine } from '../operations/status/status-lines.ts';
import {
  disableSchedule,
  scheduleBackups,
  type Scheduled,
} from '../operations/backup-schedules/superseded/schedule-backups.ts';
import type { Ui } from './output/ui.ts';
import type { Context } from './command-context.ts';
import { flag, numberOr, text } from './options.ts';

export const SCHEDULE = {
  every: text(
    'Schedule backups by the managers at this interval (6h) and after CA, token or manager changes; off disables them',
  ),
  keep: numberOr(10, 'Number of scheduled backups to keep'),
  to: {
    type: 'string',
    array: true,
    requiresArg: true,
    describe: 'Local file or directory. With --every: s3://BUCKET/PREFIX, or node:RANGE for the disks of managers',
  },
  endpoint: text('URL of an S3-compatible object store'),
  region: text('Region of the object store'),
  'store-key': flag('Read an access key ID and secret from stdin (default: use the EC2 instance role)'),
} as const;

export async function setSchedule(ctx: Context, args: ScheduleArgs): Promise<void> {
  if (args.every === 'off') {
    await disableSchedule(ctx);
    return ctx.ui.report({ schedule: null }, (ui) =>
      ui.text('Scheduled backups are disabled. Existing backups are kept.'),
    );
  }
  const result = await scheduleBackups(ctx, await readSchedule(ctx, args));
  ctx.ui.report(result, (ui) => show(ui, result, ctx.ports.now()));
  for (const warning of result.warnings) ctx.ui.warn(warning);
}

function show(ui: Ui, { status, policy }: Scheduled, now: number): void {
  ui.text(backupLine(status, now));
  if (policy !== null) ui.note(`The access key or role only requires this policy: ${JSON.stringify(policy)}`);
}
