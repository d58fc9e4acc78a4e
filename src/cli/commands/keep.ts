/** `belt keep`: heals and updates the declared cluster, within its bounds. */
import { cmd, BeltError } from '../../errors.ts';
import { onDeclared } from '../../operations/groups/declared.ts';
import { keepGroups } from '../../operations/groups/keep-groups.ts';
import { policyInUse } from '../../operations/groups/controller-policy.ts';
import { compressNames } from '../../range/compress.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { defineCommand } from '../command.ts';
import { DRY_RUN, flag, text } from '../options.ts';
import { DEFAULT_SETUP } from '../../operations/controller/setup.ts';
import { notifySecrets } from '../../operations/notify/notify-settings.ts';

const MODES = ['once', 'policy', 'install', 'uninstall'] as const;

export const command = defineCommand({
  options: {
    ...DRY_RUN,
    install: flag('Run the controller on the managers, or replace its credentials and hooks'),
    heal: { ...flag('With --install: heal machines (--no-heal only runs schedules and notifications)'), default: true },
    uninstall: flag('Remove the controller and its credentials from the managers'),
    env: {
      ...text('With --install: give the controller a variable, as NAME or NAME=VALUE (NAME= removes it)'),
      array: true,
    },
    once: flag('Reconcile once and exit, for example from cron'),
    every: text('Interval between checks (default: 30s, or as installed)'),
    'drain-timeout': text('Time limit for draining nodes that are removed (default: 10m, or as installed)'),
    policy: flag('Print the minimum cloud permissions that the controller requires'),
    hook: text(
      'Program or URL to notify (as JSON) of paused groups, failing checks, backups and certificates, or none',
    ),
  },
  examples: ['belt keep --install', 'belt keep --policy', 'belt keep --once --hook ./alert.sh'],
  async run(ctx, args) {
    const [mode, other] = MODES.filter((name) => args[name]);
    if (other === 'install' || other === 'uninstall')
      throw new BeltError('usage', `--${mode} and --${other} cannot be used together`);
    if (args.env !== undefined && mode !== 'install') throw new BeltError('usage', '--env requires --install');
    if (args.policy) {
      const policy = await policyInUse(ctx);
      return ctx.ui.report(JSON.parse(policy), (ui) => ui.line(policy.trimEnd()));
    }
    if (!args.heal && mode !== 'install') throw new BeltError('usage', '--no-heal requires --install');
    const duration = (name: 'every' | 'drain-timeout'): number | undefined =>
      args[name] === undefined ? undefined : parseDuration(args[name], name);
    const options = {
      everyMs: duration('every'),
      drainMs: duration('drain-timeout'),
      hook: args.hook === 'none' ? null : args.hook,
    };
    if (args.install || args.uninstall) {
      const { installController, uninstallController } = await import(
        '../../operations/controller/install-controller.ts'
      );
      const ws = onDeclared(ctx);
      const managers = await (args.install
        ? installController(ws, { ...options, heals: args.heal, env: args.env, secrets: await notifySecrets(ws) })
        : uninstallController(ws));
      const line = `${args.install ? 'Installed the controller on' : 'Removed the controller from'} ${compressNames(managers)}`;
      return ctx.ui.report({ cluster: ws.clusterName, installed: args.install, managers }, (ui) => ui.line(line));
    }
    if (args['dry-run'])
      throw new BeltError('usage', '--dry-run requires --install or --uninstall', { hint: cmd`belt plan` });
    const { everyMs = DEFAULT_SETUP.everyMs, drainMs = DEFAULT_SETUP.drainMs, hook = null } = options;
    const cluster = await keepGroups(ctx, { everyMs, drainMs, hook, once: args.once });
    ctx.ui.report({ cluster, done: true }, (ui) => ui.line(`${cluster}: no pending changes`));
  },
});
