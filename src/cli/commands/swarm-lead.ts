/** `belt swarm lead NODE` transfers leadership to a manager. */
import { transferLeadership } from '../../operations/nodes/lead.ts';
import { readName } from '../../workspace/ranges.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN } from '../options.ts';

export const command = defineCommand({
  positionals: { node: 'one' },
  options: DRY_RUN,
  examples: ['belt swarm lead mg1'],
  async run(ctx, args) {
    const result = await transferLeadership(ctx, readName(ctx, args.node, 'only one manager can be the leader'));
    ctx.ui.report(result, (ui) => {
      ui.line(`${result.name} is ${result.changed ? 'now' : 'already'} the leader`);
      if (result.dockerLeader !== null && result.dockerLeader !== result.name)
        ui.note(
          `Docker's own Swarm leader is still ${result.dockerLeader}. Docker only changes its leader when that manager is demoted or fails.`,
        );
    });
  },
});
