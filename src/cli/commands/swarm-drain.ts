/** `belt swarm drain|activate RANGE` moves tasks to other nodes, or lets nodes receive tasks again. */
import { activate as activateNodes, drain, type AvailabilityChange } from '../../operations/tasks/drain.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { defineCommand } from '../command.ts';
import type { Context } from '../command-context.ts';
import { DATA_LOSS, DRAINING, DRY_RUN, MOVE_VOLUMES } from '../options.ts';

export const command = defineCommand({
  positionals: { ranges: 'many' },
  options: { ...DRY_RUN, ...DATA_LOSS, ...DRAINING, ...MOVE_VOLUMES },
  examples: [
    'belt swarm drain node1',
    "belt swarm drain --surge 'node[1:3]'",
    "belt swarm drain --dry-run 'node[1:10]'",
  ],
  async run(ctx, args) {
    const names = ctx.names(args.ranges);
    const timeoutMs = parseDuration(args.timeout, 'timeout');
    showAvailability(
      ctx,
      await drain(ctx, names, { timeoutMs, surge: args.surge, moveVolumes: args['move-volumes'] }),
      'drained',
    );
  },
});

export const activate = defineCommand({
  positionals: { ranges: 'many' },
  options: DRY_RUN,
  examples: ["belt swarm activate 'node[1:3]'"],
  run: async (ctx, { ranges }) => showAvailability(ctx, await activateNodes(ctx, ctx.names(ranges)), 'active'),
});

function showAvailability(ctx: Context, changes: readonly AvailabilityChange[], state: string): void {
  ctx.ui.report(changes, (ui) => {
    for (const { name, changed } of changes) ui.line(`${name}: ${state}${changed ? '' : ' already'}`);
  });
}
