/** `belt swarm init NAME`, `belt swarm form M/D RANGE`: one manager, or those of a topology by their datacenters. */
import { formSwarm } from '../../operations/nodes/form-swarm.ts';
import { initializeSwarm } from '../../operations/nodes/init-swarm.ts';
import { SAYS } from '../../swarm/nodes/form.ts';
import { parseTopology } from '../../planning/topology/parse.ts';
import { defineCommand } from '../command.ts';
import { DRAIN_MANAGERS, DRY_RUN, flag } from '../options.ts';
import { reportJoined } from '../views/outcomes.ts';
import { joinSecurely } from '../../operations/upgrade/secure-network.ts';

const RESET = { reset: flag('Discard what remains of an old swarm whose managers were all removed') } as const;

export const command = defineCommand({
  positionals: { topology: 'one', ranges: 'many' },
  options: { ...DRY_RUN, ...RESET, ...DRAIN_MANAGERS },
  examples: ["belt swarm form 5/3 'mg[0:4]'", "belt swarm form 2+2+1 'mg[0:4]'"],
  async run(ctx, { topology, ranges, drain, reset }) {
    const request = { topology: parseTopology(topology), names: ctx.names(ranges), drain, anew: reset };
    const formed = await joinSecurely(ctx, request.names, (ws) => formSwarm(ws, request));
    reportJoined(ctx, formed, 'joined as managers');
  },
});

export const init = defineCommand({
  positionals: { name: 'one' },
  options: { ...DRY_RUN, ...RESET },
  examples: ['belt swarm init mg0'],
  async run(ctx, { name, reset }) {
    const { already } = await initializeSwarm(ctx, name, reset);
    ctx.ui.report({ name, already }, (ui) => ui.line(`${name}: ${SAYS[already ? 'already' : 'made']}`));
  },
});
