/** `belt swarm promote|demote|availability RANGE` changes the role or availability of nodes. */
import { EXIT } from '../../errors.ts';
import { changeNodeRoles, readAvailability, changeAvailability } from '../../operations/nodes/node-roles.ts';
import type { RoleChange } from '../../swarm/nodes/roles.ts';
import { defineCommand } from '../command.ts';
import type { Context } from '../command-context.ts';
import { DATA_LOSS, DRY_RUN, flag } from '../options.ts';
import { reportOutcomes } from '../views/outcomes.ts';

interface RoleArgs {
  readonly ranges: readonly string[];
  readonly force: boolean;
}

/** Changes roles one node at a time. Throws `refused` before any change if quorum would be lost. */
async function change(ctx: Context, to: RoleChange, args: RoleArgs): Promise<number> {
  const { ranges, force } = args;
  const role = to === 'promote' ? 'manager' : 'worker';
  reportOutcomes(ctx, await changeNodeRoles(ctx, to, ctx.names(ranges), force), {
    pastTense: `${to}d`,
    line: (changed) => `${changed ? 'is now' : 'was already'} a ${role}`,
    fields: (changed) => ({ changed }),
  });
  return EXIT.done;
}

export const promote = defineCommand({
  positionals: { ranges: 'many' },
  options: { ...DRY_RUN, ...DATA_LOSS, force: flag('Promote even if a service is rescheduled away from its data') },
  examples: ["belt swarm promote 'mg[3:4]'"],
  run: (ctx, args) => change(ctx, 'promote', args),
});

export const demote = defineCommand({
  positionals: { ranges: 'many' },
  options: {
    ...DRY_RUN,
    ...DATA_LOSS,
    force: flag('Demote even if Docker has lost quorum, or a service is rescheduled away from its data'),
  },
  examples: ["belt swarm demote 'mg[3:4]'"],
  run: (ctx, args) => change(ctx, 'demote', args),
});

export const availability = defineCommand({
  positionals: { availability: 'one', ranges: 'many' },
  options: { ...DRY_RUN, ...DATA_LOSS },
  examples: ["belt swarm availability drain 'mg[0:4]'"],
  async run(ctx, args) {
    const requested = readAvailability(args.availability);
    reportOutcomes(ctx, await changeAvailability(ctx, requested, ctx.names(args.ranges)), {
      pastTense: `set to ${requested}`,
      line: (changed) => (changed ? requested : `already ${requested}`),
      fields: (changed) => ({ changed }),
    });
  },
});
