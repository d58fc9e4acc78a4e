/** `belt init` writes an initial cluster file, or one that describes an existing cluster. */
import { unfilledValues } from '../../config/fill-in.ts';
import { CLUSTER_FILE } from '../../state/home.ts';
import { writeClusterFile } from '../../operations/cluster-file/write-cluster-file.ts';
import { defineCommand } from '../command.ts';
import { flag, text } from '../options.ts';
import { describeImport } from '../views/imported-hosts.ts';
import { keepHeapSmall } from '../../workspace/small-heap.ts';

export const command = defineCommand({
  positionals: { name: 'optional' },
  options: {
    topology: text('Manager topology (default: 3/3 with three regions)'),
    region: text('Regions, as REGION[/ZONE][,…]'),
    size: text('Size of the managers (default: 2gb)'),
    workers: text('Number of workers (default: 3)'),
    'worker-size': text('Size of the workers (default: 1gb)'),
    inventory: text('Import the hosts of this Ansible inventory (INI or YAML)'),
    'manager-group': text("The inventory's groups of managers, as GROUP[,…]"),
    'worker-group': text("The inventory's groups of workers, as GROUP[,…]"),
    'from-cluster': flag('Describe the existing cluster instead'),
    force: flag('Overwrite an existing file'),
  },
  examples: [
    'belt init shop',
    'belt init shop -d digitalocean --topology 5/3 --workers 40',
    'belt init shop --inventory hosts.ini',
    'belt init --from-cluster',
  ],
  async run(ctx, args) {
    // An inventory of 10,000 hosts leaves large syntax trees behind.
    if (args.inventory !== undefined) keepHeapSmall();
    const { file, content, imported } = await writeClusterFile(ctx, args, ctx.ui.prompt);
    ctx.ui.report({ file, content, imported }, (ui) => {
      if (imported !== undefined) for (const line of describeImport(imported)) ui.line(line);
      ui.line(`Wrote ${CLUSTER_FILE}`);
      for (const { place, message } of unfilledValues({ name: CLUSTER_FILE, content })) ui.note(`${place}: ${message}`);
      ui.note('next: belt plan');
    });
  },
});
