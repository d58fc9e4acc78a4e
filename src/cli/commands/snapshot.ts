/** `belt snapshot …`: copies of machines' disks, from which `create --image` makes new ones. */
import { listSnapshots } from '../../operations/orders/snapshots.ts';
import { removeSnapshots, snapshotMachines } from '../../operations/machines/take-snapshots.ts';
import { minuteOf } from '../output/document.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, text } from '../options.ts';
import { reportDone } from '../views/outcomes.ts';
import { LIST, showList } from '../views/list.ts';

export const command = defineCommand({
  positionals: { ranges: 'many' },
  options: { ...DRY_RUN, label: text("Label of the snapshots (default: today's date in UTC)") },
  examples: [
    "belt snapshot 'node[1:3]' --label before-upgrade",
    "belt create 2gb 'copy[1:3]' --image node1@before-upgrade",
    "belt snapshot rm 'node[1:3]@before-upgrade'",
  ],
  async run(ctx, args) {
    reportDone(ctx, await snapshotMachines(ctx, ctx.names(args.ranges), args.label), 'snapshotted');
  },
});

export const prepare = defineCommand({
  positionals: { size: 'one' },
  options: {
    ...DRY_RUN,
    region: text('Regions that require the image, as REGION[,…]'),
    image: text('Base image (default: the configured image)'),
  },
  examples: ['belt snapshot prepare 1gb --region fra1'],
  async run(ctx, args) {
    const { prepareSnapshots } = await import('../../operations/prepared-images/prepare-snapshot.ts');
    reportDone(ctx, await prepareSnapshots(ctx, args), 'prepared');
  },
});

/** Those of machines that are gone among them. */
export const ls = defineCommand({
  options: LIST,
  async run(ctx, args) {
    const snapshots = await ctx.ui.progress('listing snapshots', null, () => listSnapshots(ctx, ctx.cluster()));
    await showList(ctx, args, snapshots, {
      columns: {
        NAME: ({ name }) => name,
        DRIVER: ({ driver }) => driver,
        REGIONS: ({ regions }) => regions.join(','),
        GB: { figure: ({ sizeGb }) => sizeGb },
        CREATED: ({ createdAt }) => createdAt && minuteOf(createdAt),
        ID: ({ id }) => id,
        STATUS: ({ status }) => status,
      },
    });
  },
});

/** `RANGE@LABEL`; one that is absent is "already gone". */
export const rm = defineCommand({
  positionals: { snapshots: 'many' },
  options: DRY_RUN,
  examples: ["belt snapshot rm 'node[1:3]@before-upgrade'"],
  async run(ctx, args) {
    reportDone(ctx, await removeSnapshots(ctx, args.snapshots), 'removed');
  },
});
