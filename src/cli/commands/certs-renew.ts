/** `belt certs renew RANGE`: new certificates over SSH, for agents that were off too long to fetch their own. */
import { renewMachines } from '../../operations/machines/bootstrap-machines.ts';
import { minuteOf } from '../output/document.ts';
import { defineCommand } from '../command.ts';
import { reportOutcomes } from '../views/outcomes.ts';
import { DRY_RUN } from '../options.ts';

export const command = defineCommand({
  positionals: { ranges: 'many' },
  options: DRY_RUN,
  examples: ["belt certs renew 'node[1:10]'"],
  async run(ctx, args) {
    reportOutcomes(ctx, await renewMachines(ctx, ctx.names(args.ranges)), {
      pastTense: 'renewed',
      line: ({ certificateExpires: until }) => `renewed until ${until == null ? '?' : minuteOf(until)}`,
      fields: (renewed) => ({ notAfter: renewed?.certificateExpires ?? null }),
    });
  },
});
