/** `belt swarm token worker|manager`: the join token, on stdout and nothing else there. */
import { joinToken } from '../../operations/nodes/join-token.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, flag } from '../options.ts';

export const command = defineCommand({
  positionals: { role: 'one' },
  options: { ...DRY_RUN, rotate: flag('Replace the token, which invalidates the old one') },
  examples: ['belt swarm token worker', 'belt swarm token --rotate manager'],
  async run(ctx, args) {
    const { role, token } = await joinToken(ctx, args.role, args.rotate);
    ctx.ui.report({ role, token, rotated: args.rotate }, (ui) => ui.line(token));
  },
});
