/** `belt swarm rebalance [SERVICE…]` spreads tasks over nodes that were added after the tasks started. */
import { rebalance } from '../../operations/tasks/rebalance.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, textOr } from '../options.ts';
import { propose, stepOn } from '../../workspace/propose.ts';

export const command = defineCommand({
  positionals: { services: 'any' },
  options: { ...DRY_RUN, timeout: textOr('10m', 'Time limit for each service') },
  examples: ['belt swarm rebalance', 'belt swarm rebalance --dry-run web'],
  async run(ctx, args) {
    const dryRun = args['dry-run'];
    const timeoutMs = parseDuration(args.timeout, 'timeout');
    const results = await rebalance(ctx, args.services, { timeoutMs });
    if (!dryRun)
      await propose(
        ctx,
        stepOn(
          'update',
          results.map(({ service }) => service),
          'spread the tasks',
        ),
      );
    ctx.ui.report(results, (ui) => {
      if (results.length === 0) ui.line('All services are balanced');
      for (const { service, most, fewest, why } of results) {
        const distribution = `${fewest} to ${most} tasks per node`;
        ui.text(
          `${service}: ${distribution}, ${why === null ? `${dryRun ? 'would be ' : ''}rebalanced` : `skipped because it ${why}`}`,
        );
      }
      const changed = results.filter(({ why }) => why === null).map(({ service }) => service);
      if (changed.length > 0)
        ui.note(
          `docker service rollback ${dryRun ? 'would no longer be able to' : 'can no longer'} undo the last update of ${changed.join(', ')}`,
        );
    });
  },
});
