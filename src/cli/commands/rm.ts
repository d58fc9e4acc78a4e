/** `belt rm RANGE`: destroys machines, and forgets those that belt did not make; an absent one is "already gone". */
import { removeMachines } from '../../operations/machines/remove-machines.ts';
import { defineCommand } from '../command.ts';
import { reportDone } from '../views/outcomes.ts';
import { DATA_LOSS, DISSOLVE, DRAIN_FIRST, DRY_RUN, flag, KEEP_AGENT, QUORUM_LOSS } from '../options.ts';

export const command = defineCommand({
  positionals: { ranges: 'many' },
  options: {
    ...DRY_RUN,
    ...DRAIN_FIRST,
    ...KEEP_AGENT,
    ...DATA_LOSS,
    ...DISSOLVE,
    ...QUORUM_LOSS,
    force: flag('Remove even if quorum or data is lost, or a name matches a local file'),
  },
  examples: ["belt rm --yes 'node[1:4]'"],
  async run(ctx, args) {
    const names = ctx.names(args.ranges, { refuseFiles: { force: args.force } });
    return reportDone(ctx, await removeMachines(ctx, names, args), 'removed');
  },
});
