/** `belt controller install`, `uninstall`, `status`, `logs` and `policy`. */
import { EXIT } from '../../errors.ts';
import { onDeclared } from '../../operations/declaration/declared.ts';
import { checkController } from '../../operations/controller/check-controller.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN } from '../options.ts';
import { controllerLine } from '../views/controller.ts';
import { LOG_OPTIONS, showLogs } from './logs.ts';
import { CHECK_OPTIONS, INSTALL_OPTIONS, printPolicy, runInstall, runUninstall } from '../requests/controller.ts';

export const install = defineCommand({
  options: { ...DRY_RUN, ...INSTALL_OPTIONS, ...CHECK_OPTIONS },
  examples: ['belt controller install', 'belt controller install --no-heal'],
  run: runInstall,
});

export const uninstall = defineCommand({
  options: DRY_RUN,
  examples: ['belt controller uninstall'],
  run: runUninstall,
});

export const policy = defineCommand({ examples: ['belt controller policy'], run: printPolicy });

export const status = defineCommand({
  examples: ['belt controller status'],
  async run(ctx) {
    const { controller, warnings } = await checkController(onDeclared(ctx));
    ctx.ui.report({ ...controller, warnings }, (ui) => {
      ui.text(controllerLine(controller, ctx.ports.now()));
      for (const warning of warnings) ui.warn(warning);
    });
    return warnings.length === 0 ? EXIT.done : EXIT.partly;
  },
});

export const logs = defineCommand({
  positionals: { ranges: 'any' },
  options: LOG_OPTIONS,
  examples: ['belt controller logs -f', 'belt controller logs --since 1h mg1'],
  async run(ctx, args) {
    if (args.ranges.length > 0) return showLogs(ctx, { ...args, unit: 'belt-controller' });
    const { active, standby } = (await checkController(ctx)).controller;
    return showLogs(ctx, { ...args, unit: 'belt-controller', ranges: active === null ? standby : [active] });
  },
});
