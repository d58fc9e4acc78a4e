/** `belt context` adds the cluster as a context of the Docker CLI. */
import { removeContext, writeContext } from '../../operations/docker/docker-context.ts';
import { warnOfClient } from '../../operations/engines/engine-warnings.ts';
import { defineCommand } from '../command.ts';
import { flag } from '../options.ts';

export const command = defineCommand({
  options: { remove: flag('Remove the context') },
  examples: ['belt context', 'docker --context belt-default node ls'],
  async run(ctx, { remove }) {
    if (remove) {
      const removed = removeContext(ctx, ctx.cluster().tag);
      return ctx.ui.report({ removed }, (ui) =>
        ui.line(`belt-${ctx.clusterName}: ${removed ? 'removed' : 'not found'}`),
      );
    }
    const context = await writeContext(ctx);
    if (context.hasEngine) await warnOfClient(ctx, context.manager);
    ctx.ui.report(context, (ui) => ui.line(`${context.name}: ${context.manager}, ${context.host}`));
    if (context.hasEngine)
      ctx.ui.note(`Try: docker --context ${context.name} node ls. belt updates the context when the managers change.`);
    else ctx.ui.warn('Machines of the local driver do not run Docker Engine, so docker cannot connect to this context');
  },
});
