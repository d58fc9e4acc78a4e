/** `belt swarm join MANAGER RANGE`: many machines at once; what lacks an agent gets one first. */
import { joinSwarm, requireManagerArgument } from '../../operations/nodes/join-swarm.ts';
import { defineCommand } from '../command.ts';
import { DRAIN_MANAGERS, DRY_RUN, flag, text } from '../options.ts';
import { reportJoined } from '../views/outcomes.ts';
import { joinSecurely } from '../../operations/upgrade/secure-network.ts';

export const command = defineCommand({
  positionals: { node: 'one', ranges: 'many' },
  options: {
    ...DRY_RUN,
    ...DRAIN_MANAGERS,
    manager: flag('Join as managers instead of workers'),
    as: text('Take over the mesh address of this failed or removed node'),
  },
  examples: [
    "belt swarm join mg0 'node[1:100]'",
    'belt swarm join mg0 node9 --as node3',
    "belt swarm join --manager mg0 'mg[1:2]'",
  ],
  async run(ctx, { node: by, ranges, manager, drain, as }) {
    requireManagerArgument(ctx, by, ranges);
    const role = manager ? 'manager' : 'worker';
    const request = { by, names: ctx.names(ranges), role, drain, as } as const;
    reportJoined(ctx, await joinSecurely(ctx, request.names, (ws) => joinSwarm(ws, request)), 'joined');
  },
});
