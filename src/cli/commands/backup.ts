/** `belt backup create`, `ls`, `show`, `verify`, `prune`, `rm` and `schedule`. */
import { DRY_RUN, flag, RECIPIENT, text, textOr } from '../options.ts';
import { BeltError } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import { takeFullBackup } from '../../operations/backup/create/create-backup.ts';
import { type BackupDescription, describeEntry, whyNotComplete } from '../../operations/backup/inspect-backups.ts';
import { pruneDestination, type PruneResult } from '../../operations/backup/prune-backups.ts';
import {
  endBackupSchedule,
  parseBackupOption,
  readBackupSchedule,
  setBackupSchedule,
} from '../../operations/backup-schedules/schedule.ts';
import { BackupEntry, describeSchedule } from '../../planning/backups/specification.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { counted } from '../../range/counted.ts';
import { parseDuration } from '../../workspace/duration.ts';
import type { Context } from '../command-context.ts';
import { defineCommand } from '../command.ts';
import { minuteOf } from '../output/document.ts';
import {
  BACKUP_FORCE,
  BACKUP_FROM,
  BACKUP_SOURCE,
  BACKUP_STORE,
  readDestination,
  readKeep,
} from '../requests/backup.ts';
import { LIST, showList } from '../views/list.ts';
import { keepHeapSmall } from '../../workspace/small-heap.ts';
import { type CatalogRow, listCatalog, showBackup, verifyAnyBackup } from '../../operations/backup/list-catalog.ts';
import { removeFromCatalog } from '../../operations/backup/remove-backups.ts';
import { pruneFailure } from '../../operations/backup/failures.ts';
import { formatBytes } from '../../range/bytes.ts';
import { hasStore } from '../../workspace/write-keys.ts';

const KEEP = { keep: text('Backups to keep, such as 10 or last=6,daily=7,weekly=4,monthly=0 (the default)') } as const;
const NEW_KEY = { 'new-key': flag("Replace the cluster's backup key with a new one, or with --identity") } as const;

export const create = defineCommand({
  options: {
    ...DRY_RUN,
    to: text("Directory or s3://BUCKET/PREFIX (default: the schedule's, or the last one used)"),
    name: text('Name of the backup, which is then kept until it is removed'),
    ...BACKUP_STORE,
    ...RECIPIENT,
    ...NEW_KEY,
    cold: flag('Stop Docker on one manager during the copy instead of pausing it, for very large swarms'),
    full: flag('Upload everything again, instead of building on earlier backups'),
  },
  examples: [
    'belt backup create',
    'belt backup create --to s3://backups/shop',
    'belt backup create --name before-upgrade',
  ],
  async run(ctx, { to, recipient = [], full, cold, name, ...store }) {
    keepHeapSmall();
    const {
      entry,
      view: _view,
      ...figures
    } = await takeFullBackup(ctx, {
      ...(await readDestination(ctx, { ...store, from: to })),
      recipients: recipient,
      newKey: store['new-key'],
      full,
      cold,
      name,
    });
    const backup = describeEntry(entry);
    ctx.ui.report({ ...backup, ...figures }, (ui) => {
      ui.line(backupSummary(backup));
      const key = store.identity ?? ctx.cluster().files.backupKey;
      const advice = hasStore(ctx) ? '' : ` A restore requires ${key}, so keep a copy elsewhere.`;
      ui.note(`Added ${formatBytes(backup.addedBytes)} to ${figures.to}.${advice}`);
    });
    throwUnlessComplete(ctx, backup);
  },
});

function throwUnlessComplete(ctx: Context, backup: BackupDescription): void {
  for (const warning of backup.warnings) ctx.ui.warn(warning);
  const failure = whyNotComplete(backup);
  if (failure !== null) throw failure;
}

const backupSummary = ({ id, status, nodes, services, images, data }: BackupDescription): string =>
  `${id}: ${status} backup of ${counted(nodes, 'node')}, ${counted(services ?? 0, 'service')}, ${counted(images.length, 'image')} and ${counted(data.length, 'volume')}`;

function describeRelease({ stack, release, deploying }: BackupDescription['releases'][number]): string {
  return `${stack} ${release ?? 'none'}${deploying === null ? '' : ` (deploying ${deploying})`}`;
}

const FILE_FORMATS = { 'swarm backup': 'state file', 'volume backup': 'volume archives' } as const;

function notesOf({ name, format, held, abandoned, isLatest }: CatalogRow): string {
  const undone = abandoned.length === 0 ? null : `undone: ${listSome([...new Set(abandoned)])}`;
  return [format === 'backup' ? (name ?? held) : FILE_FORMATS[format], undone, isLatest ? 'latest' : null]
    .filter((note) => note !== null)
    .join('; ');
}

export const ls = defineCommand({
  options: { ...BACKUP_SOURCE, ...LIST },
  examples: ['belt backup ls', 'belt backup ls --from s3://backups/shop --identity backup.key'],
  async run(ctx, args) {
    keepHeapSmall();
    const choice = await readDestination(ctx, args);
    await showList(ctx, args, await listCatalog(ctx, choice), {
      name: ({ id }) => id,
      columns: {
        ID: ({ id }) => id,
        TAKEN: ({ takenAt }) => minuteOf(takenAt),
        STATUS: ({ status }) => status,
        VOLUMES: { figure: ({ data }) => data.length },
        DATA: { figure: ({ data }) => formatBytes(data.reduce((sum, { bytes }) => sum + bytes, 0)) },
        ADDED: { figure: ({ addedBytes }) => formatBytes(addedBytes) },
        RELEASES: ({ releases }) => listSome(releases.map(describeRelease)),
        NOTES: notesOf,
      },
      wide: { IMAGES: { figure: ({ images }) => images.length }, PROBLEM: ({ problems }) => problems[0] ?? '' },
    });
  },
});

export const show = defineCommand({
  positionals: { id: 'optional' },
  options: BACKUP_SOURCE,
  examples: ['belt backup show latest', 'belt backup show 20300102-030405'],
  async run(ctx, { id = 'latest', ...args }) {
    const backup = await showBackup(ctx, { ...(await readDestination(ctx, args)), id });
    ctx.ui.report(backup, (ui) => {
      ui.line(backupSummary(backup));
      if (backup.name !== null) ui.line(`Name: ${backup.name}`);
      ui.line(`Cluster: ${backup.cluster}`);
      ui.line(`Taken: ${backup.takenAt}`);
      ui.line(`Location: ${backup.location}`);
      if (backup.releases.length > 0) ui.text(`Releases: ${backup.releases.map(describeRelease).join(', ')}`);
      if (backup.images.length > 0) ui.text(`Images: ${[...new Set(backup.images)].join(', ')}`);
      if (backup.data.length > 0)
        ui.table(backup.data, {
          DATA: ({ name }) => name,
          NODE: ({ node }) => node,
          SIZE: { figure: ({ bytes }) => formatBytes(bytes) },
          'AS OF': ({ savedAt }) => savedAt,
          FORMAT: ({ format }) => format,
          CONSISTENCY: ({ consistency }) => consistency ?? 'not recorded',
        });
      for (const line of [...backup.problems, ...backup.warnings]) ui.warn(line);
      if (backup.abandoned.length > 0)
        ui.note(`A restore has undone ${listSome([...backup.abandoned])} in this backup, so latest skips that.`);
    });
  },
});

export const verify = defineCommand({
  positionals: { id: 'optional' },
  options: { ...BACKUP_SOURCE, ...BACKUP_FORCE, 'read-data': flag('Read every file instead of a sample') },
  examples: ['belt backup verify', 'belt backup verify 20300102-030405 --read-data'],
  async run(ctx, { id = 'latest', force, ...args }) {
    const choice = { ...(await readDestination(ctx, args)), id, force };
    const { backup, overdue } = await verifyAnyBackup(ctx, choice, { readsAll: args['read-data'] });
    ctx.ui.report(backup, (ui) => {
      ui.line(backupSummary(backup));
      if (backup.totalBytes > 0)
        ui.line(`Compared the checksums of ${formatBytes(backup.readBytes)} of ${formatBytes(backup.totalBytes)}`);
    });
    throwUnlessComplete(ctx, backup);
    if (overdue !== null) throw overdue;
  },
});

function showPruned(ctx: Context, result: PruneResult): void {
  ctx.ui.report(result, (ui) =>
    ui.line(`Removed ${counted(result.removed.length, 'backup')}, kept ${result.kept.length}`),
  );
  const failure = pruneFailure(result);
  if (failure !== null) throw failure;
}

export const prune = defineCommand({
  options: {
    ...DRY_RUN,
    ...BACKUP_FROM,
    keep: text("Backups to keep, such as 10 or last=6,daily=7 (default: the schedule's policy)"),
  },
  examples: ['belt backup prune --dry-run', 'belt backup prune --keep last=3,weekly=8'],
  run: async (ctx, args) =>
    showPruned(ctx, await pruneDestination(ctx, await readDestination(ctx, args), readKeep(args.keep))),
});

export const rm = defineCommand({
  positionals: { ids: 'many' },
  options: { ...DRY_RUN, ...BACKUP_FROM, 'allow-data-loss': flag('Remove even the last backup of some data') },
  examples: ['belt backup rm 20300102-030405'],
  run: async (ctx, args) => showPruned(ctx, await removeFromCatalog(ctx, await readDestination(ctx, args), args.ids)),
});

export const schedule = defineCommand({
  options: {
    ...DRY_RUN,
    every: text('Interval, such as 1h; off removes the schedule'),
    to: text('Destination, as s3://BUCKET/PREFIX'),
    ...KEEP,
    ...BACKUP_STORE,
    'instance-role': flag("Have the managers use their EC2 instance role instead of the store's key"),
    ...RECIPIENT,
    ...NEW_KEY,
    timeout: textOr('10m', 'Longest wait for the first backup, which continues afterwards'),
  },
  examples: [
    'belt backup schedule',
    'belt backup schedule --every 1h --to s3://backups/shop',
    'belt backup schedule --every off',
  ],
  async run(ctx, args) {
    const { every, to, endpoint, region, recipient: recipients } = args;
    if ([every, to, endpoint, region, recipients, args.keep].every((one) => one === undefined)) {
      const current = await readBackupSchedule(ctx);
      return ctx.ui.report({ schedule: current }, (ui) =>
        ui.text(
          current === null
            ? 'No backups are scheduled. Specify --every and --to.'
            : `The managers back up ${describeSchedule(current)}`,
        ),
      );
    }
    if (every === 'off') {
      await endBackupSchedule(ctx);
      return ctx.ui.report({ schedule: null }, (ui) =>
        ui.text('Scheduled backups are disabled. Existing backups are kept.'),
      );
    }
    if (every === undefined || to === undefined)
      throw new BeltError('usage', 'A schedule requires --every and --to', { hint: cmd`belt backup schedule --help` });
    const entry = parseBackupOption(BackupEntry, {
      every,
      to,
      endpoint,
      region,
      recipients,
      keep: readKeep(args.keep),
      instance_role: args['instance-role'],
    });
    const result = await setBackupSchedule(ctx, {
      ...(await readDestination(ctx, args)),
      entry,
      newKey: args['new-key'],
      waitMs: parseDuration(args.timeout, 'timeout'),
    });
    ctx.ui.report(result, (ui) => {
      ui.text(`The managers back up ${describeSchedule(result.schedule)}`);
      ui.text(
        result.first === null
          ? 'The first backup has not finished yet. Check it with belt swarm status.'
          : `First backup: ${result.first}`,
      );
    });
  },
});
