/** `belt cluster rm NAME`: destroys the machines of a cluster, then forgets it, keys and CA included. */
import { removeCluster } from '../../operations/cluster/remove-cluster.ts';
import { defineCommand } from '../command.ts';
import { DISSOLVE, DRY_RUN, flag, oneOf } from '../options.ts';

export const command = defineCommand({
  positionals: { name: 'one' },
  options: {
    ...DRY_RUN,
    ...DISSOLVE,
    'allow-data-loss': flag('Also delete its cloud disks'),
    'ignore-unreachable': flag('Remove even if a cloud is unreachable. Its machines stay billed'),
    'ignore-pending': flag('Remove even if an unfinished create may still produce machines, which stay billed'),
    force: flag('Ignore unreachable clouds, pending and missing machines, and resources that cannot be removed'),
    backups: oneOf(['keep', 'remove'], 'Keep or remove the local backups and their key (default: keep)'),
    snapshots: oneOf(
      ['keep', 'remove'],
      'Keep or remove its snapshots. belt cannot list them after the cluster is removed',
    ),
  },
  examples: ['belt cluster rm staging', 'belt cluster rm --yes --snapshots remove staging'],
  async run(outer, args) {
    // All below is about the named cluster, whichever is current.
    const ctx = outer.for(outer.with({ cluster: args.name, typed: [] }));
    const { name } = args;
    const removed = await removeCluster(ctx, {
      ...args,
      ignoreUnreachable: args['ignore-unreachable'],
      ignorePending: args['ignore-pending'],
    });
    if (removed === null)
      return ctx.ui.report({ cluster: name, note: 'already gone' }, (ui) => ui.line(`${name}: already gone`));
    ctx.ui.report({ cluster: name, removed }, (ui) => ui.line(`${name}: removed`));
  },
});
