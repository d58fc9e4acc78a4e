/** `belt swarm leave RANGE`: nodes become plain machines again. */
import { leaveSwarm } from '../../operations/nodes/leave-swarm.ts';
import { defineCommand } from '../command.ts';
import { reportOutcomes } from '../views/outcomes.ts';
import { DATA_LOSS, DRAIN_FIRST, DRY_RUN, flag, KEEP_AGENT, DISSOLVE } from '../options.ts';

export const command = defineCommand({
  positionals: { ranges: 'many' },
  options: {
    ...DRY_RUN,
    ...DRAIN_FIRST,
    ...KEEP_AGENT,
    ...DATA_LOSS,
    ...DISSOLVE,
    force: flag('Also remove unreachable nodes without a drain, or the last managers (which ends the swarm)'),
  },
  examples: ["belt swarm leave --yes 'node[1:3]'"],
  async run(ctx, args) {
    const names = ctx.names(args.ranges, { refuseFiles: { force: args.force } });
    reportOutcomes(ctx, await leaveSwarm(ctx, names, args), {
      pastTense: 'removed from the swarm',
      line: ({ note }) => note,
      fields: (left) => ({ changed: left?.changed ?? null, note: left?.note ?? null }),
    });
  },
});
