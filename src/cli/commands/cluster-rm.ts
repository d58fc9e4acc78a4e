/** `belt cluster rm NAME` and `belt destroy` destroy the machines of a cluster, then remove its state, keys and CA. */
import { isDeclaredClusterGone } from '../../operations/apply/missing-folder.ts';
import { removeCluster } from '../../operations/cluster/remove-cluster.ts';
import { onDeclared } from '../../operations/declaration/declared.ts';
import type { CommandArgs } from '../args/command.ts';
import { defineCommand } from '../command.ts';
import type { Context } from '../command-context.ts';
import { DISSOLVE, DRY_RUN, flag, oneOf } from '../options.ts';
import { clusterToRemove } from '../../operations/cluster/forget-cluster.ts';

const OPTIONS = {
  ...DRY_RUN,
  ...DISSOLVE,
  'allow-data-loss': flag('With --yes, remove the cluster even if it has data without a backup'),
  disks: oneOf(['keep', 'remove'], 'Keep or delete its cloud disks and their data (default: keep)'),
  'ignore-unreachable': flag('Remove even if a cloud is unreachable. Its machines stay billed'),
  'ignore-pending': flag('Remove even if an unfinished create may still produce machines, which stay billed'),
  force: flag(
    'Ignore data, unreachable clouds or stores, pending and missing machines, and resources that cannot be removed',
  ),
  backups: oneOf(['keep', 'remove'], 'Keep or remove the local backups and their key (default: keep)'),
  snapshots: oneOf(
    ['keep', 'remove'],
    'Keep or remove its snapshots. belt cannot list them after the cluster is removed',
  ),
} as const;

function reportGone(ctx: Context, name: string): void {
  ctx.ui.report({ cluster: name, note: 'already gone' }, (ui) => ui.line(`${name}: already gone`));
}

async function removeAndReport(outer: Context, args: CommandArgs<{ name: 'one' }, typeof OPTIONS>): Promise<void> {
  // All below is about the named cluster, whichever is current.
  const ctx = outer.for(outer.with({ cluster: args.name, typed: [] }));
  const { name } = args;
  const removed = await removeCluster(ctx, {
    ...args,
    ignoreUnreachable: args['ignore-unreachable'],
    ignorePending: args['ignore-pending'],
  });
  if (removed === null) return reportGone(ctx, name);
  ctx.ui.report({ cluster: name, removed }, (ui) => ui.line(`${name}: removed`));
}

export const command = defineCommand({
  positionals: { name: 'one' },
  options: OPTIONS,
  examples: ['belt cluster rm staging', 'belt cluster rm --yes --snapshots remove staging'],
  run: removeAndReport,
});

export const destroy = defineCommand({
  options: OPTIONS,
  examples: ['belt destroy --dry-run', 'belt destroy', 'belt destroy --cluster staging --yes'],
  async run(ctx, args) {
    // As with `plan` and `apply`, a cluster file selects the cluster unless --cluster or $BELT_CLUSTER does.
    const name = clusterToRemove(ctx, onDeclared(ctx).choice.cluster);
    if (await isDeclaredClusterGone(ctx)) return reportGone(ctx, onDeclared(ctx).clusterName);
    await removeAndReport(ctx, { ...args, name });
  },
});
