/** `belt plan` shows the changes that applying the cluster file would make. */
import { showDeclared } from '../../operations/cluster-file/describe-cluster.ts';
import { planGroups } from '../../operations/apply/plan-groups.ts';
import { defineCommand } from '../command.ts';
import { showGroupsPlan } from '../views/groups.ts';
import { CLUSTER_FILE_OPTIONS, flag } from '../options.ts';

export const command = defineCommand({
  options: { ...CLUSTER_FILE_OPTIONS, show: flag('Only print the cluster file with all defaults filled in') },
  examples: ['belt plan', 'belt plan -f staging.yml --json'],
  async run(ctx, args) {
    if (args.show) {
      const content = await showDeclared(ctx, args.file);
      return ctx.ui.report({ content }, (ui) => ui.line(content.trimEnd()));
    }
    const plan = await ctx.ui.progress('planning changes', null, () =>
      planGroups(ctx.with({ revert: args.revert }), args.file, args.force),
    );
    showGroupsPlan(ctx, plan);
  },
});
