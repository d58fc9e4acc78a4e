/** `belt keep`: runs the controller on this computer. */
import { DEFAULT_SETUP } from '../../operations/controller/setup.ts';
import { keepGroups } from '../../operations/control-loop/keep-groups.ts';
import { defineCommand } from '../command.ts';
import { flag, text } from '../options.ts';
import { CHECK_OPTIONS, readCheckSettings } from '../requests/controller.ts';

export const command = defineCommand({
  options: {
    once: flag('Reconcile once and exit, for example from cron'),
    ...CHECK_OPTIONS,
    every: text('Interval between checks (default: 30s)'),
    'drain-timeout': text('Time limit for draining nodes that are removed (default: 10m)'),
  },
  examples: ['belt keep', 'belt keep --once --hook ./alert.sh'],
  async run(ctx, args) {
    const { everyMs = DEFAULT_SETUP.everyMs, drainMs = DEFAULT_SETUP.drainMs, hook = null } = readCheckSettings(args);
    const cluster = await keepGroups(ctx, { everyMs, drainMs, hook, once: args.once });
    ctx.ui.report({ cluster, done: true }, (ui) => ui.line(`${cluster}: no pending changes`));
  },
});
