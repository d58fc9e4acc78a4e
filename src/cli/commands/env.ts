/**
 * `eval $(belt env NAME)`: points the plain docker client at the machine's agent, port 2376, with the operator's
 * certificate.
 */
import { NO_VARIABLES, reachEngine } from '../../operations/docker/engine-access.ts';
import { defineCommand } from '../command.ts';
import { envLines, shellOf, ENV_SHELLS } from '../output/env-lines.ts';
import { flag, oneOf } from '../options.ts';

export const command = defineCommand({
  positionals: { name: 'optional' },
  options: {
    unset: flag('Print commands that unset the variables'),
    serve: flag('Keep the tunnel to a machine behind ssh_proxy open (belt env starts this itself)'),
    shell: oneOf(ENV_SHELLS, 'Shell syntax to print (default: $SHELL)'),
  },
  examples: ['eval $(belt env mg0)', 'eval $(belt env --unset)'],
  async run(ctx, args) {
    const shell = shellOf(args.shell ?? ctx.ports.env['SHELL']);
    const reached = args.unset
      ? { name: '--unset', variables: NO_VARIABLES }
      : await reachEngine(ctx, args.name, args.serve);
    if (reached === null) return;
    const { name, variables } = reached;
    ctx.ui.report(variables, (ui) =>
      envLines(shell, variables, ui.suggest(`belt env ${name}`)).forEach((line) => ui.line(line)),
    );
  },
});
