/** `belt backup restore`, `extract` and `drill`. */
import { ACCEPT_UNPAUSED, ALLOW_FROM, ALLOW_SPLIT_BRAIN, DRY_RUN, flag, RELOCATE, text, textOr } from '../options.ts';
import { BeltError } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import {
  type RestoredCluster,
  restoreFolderFromBackup,
  restoreFromBackup,
} from '../../operations/recovery/restore/restore-cluster.ts';
import { fetchLostData } from '../../operations/backup/data/fetch-lost.ts';
import { restoreSavedData } from '../../operations/backup/data/restore-volume.ts';
import { describeSchedule } from '../../planning/backups/specification.ts';
import { findStillRunning, withStillRunning } from '../../operations/lifecycle/still-running.ts';
import { compressNames } from '../../range/compress.ts';
import { counted } from '../../range/counted.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { readName, readRanges } from '../../workspace/ranges.ts';
import { defineCommand } from '../command.ts';
import type { Ui } from '../output/ui.ts';
import { BACKUP_FORCE, BACKUP_SOURCE, readDestination } from '../requests/backup.ts';
import { showServices } from '../views/services.ts';
import { keepHeapSmall } from '../../workspace/small-heap.ts';
import { abandonRestore } from '../../operations/recovery/restore/restore-record.ts';
import { extractData } from '../../operations/backup/data/extract-data.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { drillBackup } from '../../operations/recovery/drill/drill-backup.ts';
import { drillFailure } from '../../operations/backup/failures.ts';

/** The parser takes the second server in `--onto root@a root@b` for an argument. */
function readTargets(args: {
  readonly id: string | undefined;
  readonly hosts: string[];
  readonly onto: string[] | undefined;
}) {
  const words = [args.id ?? [], args.hosts].flat();
  const isHost = (word: string, at: number): boolean => args.onto !== undefined && (at > 0 || word.includes('@'));
  const [id = 'latest', extra] = words.filter((word, at) => !isHost(word, at));
  if (extra !== undefined) throw new BeltError('usage', `Unexpected argument '${extra}'`);
  return { id, onto: args.onto?.concat(words.filter(isHost)) };
}

export const restore = defineCommand({
  positionals: { id: 'optional', hosts: 'any' },
  options: {
    ...DRY_RUN,
    ...BACKUP_SOURCE,
    create: flag('Recreate the lost machines with their names and addresses'),
    size: text('With --create: size of the managers (default: their former size)'),
    workers: text('With --create: size of the lost workers, or none to skip them'),
    ...RELOCATE,
    ...ALLOW_FROM,
    managers: text('Existing machines that become the managers (default: the former ones)'),
    onto: { ...text('New server that replaces the nodes, as [USER@]HOST or a range (repeatable)'), array: true },
    'without-services': flag("Restore everything but Docker's Swarm state, on any machines"),
    'folder-only': flag('Only recreate a lost cluster folder, without touching any machine'),
    volume: text('Restore only this volume or bind mount, into the running cluster'),
    'from-machine': text('With --volume: copy the data from this lost machine or node instead of a backup'),
    as: text('With --volume: restore under this name, and leave the original alone'),
    node: text("With --volume: node to restore on (default: the volume's node)"),
    overwrite: flag('With --volume: replace existing data, and keep it under another name'),
    abandon: flag('End an unfinished restore, or with --volume, accept the data that the volume has now'),
    'allow-data-loss': flag(
      'Use the backup if the current copy is unknown or may still run, and with --onto, omit copies that would share a server',
    ),
    ...ALLOW_SPLIT_BRAIN,
    ...ACCEPT_UNPAUSED,
    ...BACKUP_FORCE,
    timeout: textOr('10m', 'Longest wait for services to stop, or to become healthy'),
  },
  examples: [
    'belt backup restore latest --from s3://backups/shop --identity backup.key --create',
    'belt backup restore latest --create --relocate ec2=digitalocean:fra1,ams3,lon1',
    'belt backup restore latest --from /mnt/safe --identity backup.key --onto root@203.0.113.9',
    'belt backup restore latest --from shop.age --identity backup.key --create',
    'belt backup restore latest --volume shop_data --node node2',
    'belt backup restore 20300102-030405 --volume shop_data --overwrite',
    'belt backup restore before-upgrade --volume shop_data --as shop_copy',
    'belt backup restore --from-machine node1-lost --volume shop_data --as shop_lost',
  ],
  async run(ctx, args) {
    const { id, onto } = readTargets(args);
    const { volume, force, overwrite, workers } = args;
    for (const [name, required] of [
      ['as', 'volume'],
      ['from-machine', 'volume'],
      ['node', 'volume'],
      ['overwrite', 'volume'],
      ['size', 'create'],
      ['workers', 'create'],
      ['relocate', 'create'],
      ['allow-from', 'create'],
    ] as const)
      if (args[name] && !args[required]) throw new BeltError('usage', `--${name} requires --${required}`);
    const machine = args['from-machine'];
    if (machine !== undefined && (args.id !== undefined || args.from !== undefined))
      throw new BeltError('usage', 'Specify either a backup or --from-machine');
    const [one, other] = (['volume', 'create', 'managers', 'onto', 'folder-only'] as const).filter(
      (name) => args[name],
    );
    if (other !== undefined) throw new BeltError('usage', `--${one} cannot be used with --${other}`);
    if (args.abandon) {
      if ((one ?? 'volume') !== 'volume') throw new BeltError('usage', `--abandon cannot be used with --${one}`);
      const abandoned = await abandonRestore(ctx, volume);
      return ctx.ui.report({ abandoned }, (ui) =>
        ui.line(abandoned ? 'Ended the restore' : 'No restore is unfinished'),
      );
    }

    const choice = {
      ...(await readDestination(ctx, args)),
      id,
      force,
      timeoutMs: parseDuration(args.timeout, 'timeout'),
    };
    keepHeapSmall();
    if (volume !== undefined) {
      const node = args.node === undefined ? undefined : readName(ctx, args.node, 'specify one node');
      const data = { ...choice, volume, as: args.as, node, overwrite };
      const restored = await (machine === undefined
        ? restoreSavedData(ctx, data)
        : fetchLostData(ctx, { ...data, machine }));
      ctx.ui.report(restored, (ui) => {
        const origin = machine ?? `the backup of ${restored.savedAt}`;
        ui.line(`${restored.volume}: restored on ${restored.node} from ${origin}`);
        if (restored.replaced !== null) ui.note(`The previous data is kept in ${restored.replaced}.`);
      });
      const failure = withStillRunning(null, await findStillRunning(ctx));
      if (failure !== null) throw failure;
      return;
    }
    if (args['folder-only']) {
      const cluster = await restoreFolderFromBackup(ctx, choice);
      return ctx.ui.report({ cluster }, (ui) => ui.line(`${cluster}: the cluster folder is ready`));
    }
    const managers = args.managers === undefined ? [] : readRanges(ctx, [args.managers]);
    const request = {
      ...choice,
      withoutServices: args['without-services'],
      allowSplitBrain: args['allow-split-brain'],
      managers,
      onto,
      relocate: args.relocate,
      allowFrom: args['allow-from'],
      workers,
      create: args.size ?? args.create,
    };
    const { failure, ...restored } = await restoreFromBackup(ctx, request);
    ctx.ui.report(restored, (ui) => showRestored(ui, restored));
    for (const warning of restored.warnings) ctx.ui.warn(warning);
    if (failure !== null) throw failure;
  },
});

function showRestored(
  ui: Ui,
  { backup, already, volumes, services, balancers, controller, schedule }: Omit<RestoredCluster, 'failure'>,
): void {
  ui.text(`${already ? 'Continued the restore of' : 'Restored'} cluster ${backup.cluster} from backup ${backup.id}`);
  for (const { volume, node, status, takenAt } of volumes)
    if (status !== 'failed')
      ui.text(
        `${volume} on ${node}: ${status === 'kept' ? 'kept, because the node has data' : `restored as of ${takenAt}`}`,
      );
  showServices(ui, services);
  for (const { name, address } of balancers) ui.text(`Load balancer ${name}: ${address ?? 'no address yet'}`);
  if (controller.length > 0) ui.text(`Controller: on ${compressNames(controller)}`);
  if (schedule !== null) ui.text(`Backups: ${describeSchedule(schedule)}`);
}

export const extract = defineCommand({
  positionals: { id: 'one', path: 'optional' },
  options: {
    ...BACKUP_SOURCE,
    ...BACKUP_FORCE,
    volume: text('Volume or bind mount to read'),
    node: text('Node whose copy to read, if several have one'),
    to: text('New or empty directory for the files'),
  },
  examples: [
    'belt backup extract latest --volume shop_data --to ./shop_data',
    'belt backup extract before-upgrade --volume shop_uploads 2030/logo.png --to ./recovered',
  ],
  async run(ctx, { id, path, volume, node, to, force, ...args }) {
    if (!volume || !to)
      throw new BeltError('usage', '--volume and --to are required', { hint: cmd`belt backup extract --help` });

    keepHeapSmall();
    const result = await extractData(ctx, { ...(await readDestination(ctx, args)), id, path, volume, node, to, force });
    ctx.ui.report(result, (ui) => ui.line(`Extracted ${result.volume} as of ${result.savedAt} to ${result.to}`));
    if (result.skipped.length > 0)
      ctx.ui.warn(`Skipped special files, and links that may leave the directory: ${listSome([...result.skipped])}`);
  },
});

export const drill = defineCommand({
  positionals: { id: 'optional' },
  options: {
    ...BACKUP_SOURCE,
    ...BACKUP_FORCE,
    ...ACCEPT_UNPAUSED,
    services: flag('Also start the services, in a container without outside network access'),
    timeout: textOr('5m', 'Longest wait for the services to start'),
  },
  examples: ['belt backup drill', 'belt backup drill --services'],
  async run(ctx, { id = 'latest', force, services, ...args }) {
    const timeoutMs = parseDuration(args.timeout, 'timeout');
    const result = await drillBackup(ctx, {
      ...(await readDestination(ctx, args)),
      id,
      force,
      services,
      timeoutMs,
    });
    ctx.ui.report(result, (ui) => {
      ui.text(
        `Backup ${result.backup.id}: restored ${counted(result.nodes, 'node')} and ${counted(result.layers, 'image layer')} in ${result.seconds}s`,
      );
      for (const { name, node } of result.data) ui.text(`${name} of ${node}: restored, checksums match`);
      for (const name of result.services ?? []) ui.text(`Service ${name}: started`);
    });
    const failure = drillFailure(result);
    if (failure !== null) throw failure;
  },
});
