/** `belt plan` shows the changes that applying the cluster file would make. */
import { BeltError, cmd, EXIT } from '../../errors.ts';
import { hasDrift } from '../../operations/apply/drift.ts';
import { showDeclared } from '../../operations/cluster-file/describe-cluster.ts';
import { planGroups } from '../../operations/apply/plan-groups.ts';
import { defineCommand } from '../command.ts';
import { showGroupsPlan } from '../views/groups.ts';
import { CLUSTER_FILE_OPTIONS, flag } from '../options.ts';

export const command = defineCommand({
  options: {
    ...CLUSTER_FILE_OPTIONS,
    show: flag('Only print the cluster file with all defaults filled in'),
    'detailed-exitcode': flag(`Exit with ${EXIT.drift} if the cluster differs from the cluster file`),
  },
  examples: ['belt plan', 'belt plan -f staging.yml --json', 'belt plan --detailed-exitcode'],
  async run(ctx, args) {
    if (args.show && args['detailed-exitcode'])
      throw new BeltError('usage', '--show makes no plan, so it cannot be used with --detailed-exitcode', {
        hint: cmd`belt plan --help`,
      });

    if (args.show) {
      const content = await showDeclared(ctx, args.file);
      ctx.ui.report({ content }, (ui) => ui.line(content.trimEnd()));
      return EXIT.done;
    }
    const plan = await ctx.ui.progress('planning changes', null, () =>
      planGroups(ctx.with({ revert: args.revert }), args.file, args.force),
    );
    showGroupsPlan(ctx, plan, { withDigest: true });
    return args['detailed-exitcode'] && hasDrift(plan) ? EXIT.drift : EXIT.done;
  },
});
