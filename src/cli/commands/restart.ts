/** `belt restart RANGE` reboots machines. Each manager must be back before the next one reboots. */
import { restartMachines } from '../../operations/upgrade/restart-machines.ts';
import { defineCommand } from '../command.ts';
import { reportDone } from '../views/outcomes.ts';
import { showChanged } from '../views/steps.ts';
import { DATA_LOSS, DRAIN_FIRST, DRY_RUN, flag, QUORUM_LOSS } from '../options.ts';

export const command = defineCommand({
  positionals: { ranges: 'many' },
  options: {
    ...DRY_RUN,
    ...DRAIN_FIRST,
    ...DATA_LOSS,
    ...QUORUM_LOSS,
    force: flag('Allow quorum loss, and without --drain reboot all machines at once'),
  },
  examples: ["belt restart 'node[1:4]'", "belt restart 'mg[0:2]'"],
  async run(ctx, args) {
    const done = await restartMachines(ctx, ctx.names(args.ranges), args);
    return 'steps' in done ? showChanged(ctx, done) : reportDone(ctx, done, 'restarted');
  },
});
