import { DRY_RUN, flag } from '../options.ts';
import { detachCluster } from '../../operations/adoption/detach-cluster.ts';
import { defineCommand } from '../command.ts';
import { clusterToRemove } from '../../operations/cluster/forget-cluster.ts';

export const command = defineCommand({
  positionals: { name: 'optional' },
  options: {
    ...DRY_RUN,
    force: flag('Continue even if agents stay behind, images or variables are lost, or operations stay unfinished'),
  },
  examples: ['belt cluster detach --dry-run', 'belt cluster detach --yes shop'],
  async run(outer, args) {
    const cluster = args.name ?? clusterToRemove(outer);
    const ctx = outer.for(outer.with({ cluster, typed: [] }));
    const result = await detachCluster(ctx, args);
    ctx.ui.report({ cluster, detached: [], skipped: [], ...result }, (ui) =>
      ui.line(`${cluster}: ${result === null ? 'already gone' : 'detached; the swarm keeps running'}`),
    );
  },
});
