/** `belt swarm lead NODE` transfers leadership to a manager. */
import { leadBy } from '../../operations/nodes/lead.ts';
import { readName } from '../../workspace/ranges.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN } from '../options.ts';

export const command = defineCommand({
  positionals: { node: 'one' },
  options: DRY_RUN,
  examples: ['belt swarm lead mg1'],
  async run(ctx, args) {
    const led = await leadBy(ctx, readName(ctx, args.node, 'only one manager can be the leader'));
    ctx.ui.report(led, (ui) => {
      ui.line(`${led.name} is ${led.changed ? 'now' : 'already'} the leader`);
      if (led.dockerLeader !== null && led.dockerLeader !== led.name)
        ui.note(
          `Docker's own Swarm leader is still ${led.dockerLeader}. Docker only changes its leader when that manager is demoted or fails.`,
        );
    });
  },
});
