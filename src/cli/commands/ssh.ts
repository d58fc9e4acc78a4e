/** `belt ssh NAME [COMMAND…]`: a login shell, or a command, on one machine; exits as the other side does. */
import { shellOn } from '../../operations/remote/open-shell.ts';
import { defineCommand } from '../command.ts';
import { flag } from '../options.ts';
import { exitOf, processStreams } from '../run-on-machines.ts';

export const command = defineCommand({
  positionals: { name: 'one' },
  options: { tty: { alias: 't', ...flag('Allocate a terminal for the command') } },
  examples: ['belt ssh node1', 'belt ssh node1 uptime', 'belt ssh -t node1 top'],
  async run(ctx, { name, tty, rest }) {
    // As ssh(1), which reads it behind the host too.
    const isBehind = rest[0] === '-t';
    const words = isBehind ? rest.slice(1) : rest;
    const shell = await shellOn(ctx, name, words, processStreams(), { tty: tty || isBehind });
    return exitOf(ctx, shell.run);
  },
});
