/** `belt create SIZE RANGE…`: machines in bulk. */
import { confirmCreate } from '../../operations/machines/confirm-create.ts';
import { resolveCreateRequest } from '../../operations/orders/create-request.ts';
import { createMachines } from '../../operations/orders/create-machines.ts';
import { previewCreate } from '../../operations/machines/create-preview.ts';
import { defineCommand } from '../command.ts';
import { flag, text, textOr } from '../options.ts';
import { showMachines } from '../views/machines.ts';
import { showPlan } from '../views/show-plan.ts';
import { propose, stepOn } from '../../workspace/propose.ts';

export const command = defineCommand({
  positionals: { size: 'one', ranges: 'many' },
  options: {
    region: text('Regions to distribute the machines over, as REGION[/ZONE][,…]'),
    topology: text('Place the machines by a topology such as 5/3 instead of round-robin'),
    image: text('Cloud image name, or a snapshot as MACHINE@LABEL'),
    spot: flag('Use spot instances if the cloud offers them'),
    wait: {
      type: 'boolean',
      default: true,
      describe: 'Wait until the machines are active (default: true)',
    },
    timeout: textOr('10m', 'Time to wait for the machines'),
    rollback: flag('Remove the new machines if any of them fails'),
    'dry-run': flag('Show the machines and their cost without creating them'),
  },
  examples: ["belt create 8gb 'mg[0:4]' --region sgp1,nyc3,fra1", "belt create 512mb 'node[1:100]'"],
  async run(ctx, args) {
    const asked = await resolveCreateRequest(ctx, args);
    if (args['dry-run']) return showPlan(ctx, await previewCreate(ctx, asked));
    await confirmCreate(ctx, asked);
    await propose(ctx, stepOn('create', asked.names, 'create the machines'));
    const { machines, failure } = await createMachines(ctx, asked, { ...args, isStandalone: true });
    // Where nothing is there, what failed says it all.
    if (failure === null || ctx.ui.json || machines.length > 0) await showMachines(ctx, machines);
    ctx.signal.throwIfAborted();
    if (failure !== null) throw failure;
  },
});
