/** `belt disk ls`, `use` and `rm`. */
import { listDisks } from '../../operations/disks/list-disks.ts';
import { removeDisk } from '../../operations/disks/manage-disks.ts';
import { DRY_RUN, flag, text, textOr } from '../options.ts';
import { showList, LIST } from '../views/list.ts';
import { defineCommand } from '../command.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { readName } from '../../workspace/ranges.ts';
import { useDisk } from '../../operations/disks/use-disk.ts';

export const ls = defineCommand({
  options: LIST,
  examples: ['belt disk ls', 'belt disk ls --json'],
  async run(ctx, args) {
    await showList(ctx, args, await listDisks(ctx), {
      columns: {
        NAME: ({ name }) => name,
        VOLUME: ({ volume }) => volume,
        STATUS: ({ status }) => status,
        SIZE: ({ sizeGb }) => `${sizeGb} GB`,
        MACHINE: ({ machine }) => machine,
        REGION: ({ region }) => region,
        MONTHLY: ({ pricePerMonth, currency }) =>
          pricePerMonth === null ? null : `${pricePerMonth.toFixed(2)} ${currency}`.trim(),
      },
      wide: { DRIVER: ({ driver }) => driver, ID: ({ id }) => id },
    });
  },
});

export const use = defineCommand({
  positionals: { disk: 'one', node: 'one' },
  options: {
    ...DRY_RUN,
    volume: text('Volume that the disk was created for, if the cluster has no record of either'),
    as: text('Attach the disk as this new volume, beside the live data'),
    timeout: textOr('10m', 'Longest wait for a service to stop or start'),
  },
  examples: ['belt disk use 3fa85f64 node2', 'belt disk use 3fa85f64 node2 --as shop_old'],
  async run(ctx, { disk, volume, as, ...args }) {
    const node = readName(ctx, args.node, 'specify one node');
    const used = await useDisk(ctx, { disk, node, volume, as, timeoutMs: parseDuration(args.timeout, 'timeout') });
    ctx.ui.report(used, (ui) => ui.line(`${used.volume}: uses disk ${used.name} on ${node}`));
  },
});

export const rm = defineCommand({
  positionals: { disk: 'one' },
  options: { ...DRY_RUN, 'allow-data-loss': flag('Confirm that the data on the disk may be deleted (required)') },
  examples: ['belt disk rm 3fa85f64 --allow-data-loss'],
  async run(ctx, { disk }) {
    const removed = await removeDisk(ctx, disk);
    ctx.ui.report(removed, (ui) => ui.line(`${removed.name}: removed`));
  },
});
