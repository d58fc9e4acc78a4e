/** `belt exec RANGE -- COMMAND`: a command on many machines at once, output by machine. */
import { readExec } from '../requests/shell-command.ts';
import { defineCommand } from '../command.ts';
import { runAndPrint } from '../run-on-machines.ts';
import { numberOr } from '../options.ts';

export const command = defineCommand({
  positionals: { ranges: 'many' },
  options: { concurrency: numberOr(50, 'Number of machines to run on at once') },
  examples: ["belt exec 'node[1:4]' -- uptime", "belt exec 'node[1:4]' -- 'df -h / | tail -1'"],
  async run(ctx, args) {
    const { remoteCommand: line, concurrency: atOnce } = readExec(ctx, args);
    return runAndPrint(ctx, ctx.names(args.ranges), () => line, atOnce);
  },
});
