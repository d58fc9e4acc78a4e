import { policyInUse } from '../../operations/controller/controller-policy.ts';
import { onDeclared } from '../../operations/declaration/declared.ts';
import { notifySecrets } from '../../operations/notify/notify-settings.ts';
import { compressNames } from '../../range/compress.ts';
import { parseDuration } from '../../workspace/duration.ts';
import type { Context } from '../command-context.ts';
import { flag, text } from '../options.ts';

export const CHECK_OPTIONS = {
  every: text('Interval between checks (default: 30s, or as installed)'),
  'drain-timeout': text('Time limit for draining nodes that are removed (default: 10m, or as installed)'),
  hook: text('Program or URL to notify (as JSON) of paused groups, failing checks, backups and certificates, or none'),
} as const;

export const INSTALL_OPTIONS = {
  heal: { ...flag('Heal machines (--no-heal only runs schedules and notifications)'), default: true },
  env: { ...text('Give the controller a variable, as NAME or NAME=VALUE (NAME= removes it)'), array: true },
} as const;

type CheckFlags = { readonly [Name in keyof typeof CHECK_OPTIONS]: string | undefined };

interface CheckSettings {
  readonly everyMs: number | undefined;
  readonly drainMs: number | undefined;
  readonly hook: string | null | undefined;
}

/** Reads {@link CHECK_OPTIONS}. Throws `usage`. */
export function readCheckSettings(args: CheckFlags): CheckSettings {
  const duration = (name: 'every' | 'drain-timeout'): number | undefined =>
    args[name] === undefined ? undefined : parseDuration(args[name], name);
  return {
    everyMs: duration('every'),
    drainMs: duration('drain-timeout'),
    hook: args.hook === 'none' ? null : args.hook,
  };
}

const installer = () => import('../../operations/controller/install-controller.ts');

export async function runInstall(
  ctx: Context,
  args: CheckFlags & { readonly heal: boolean; readonly env: string[] | undefined },
): Promise<void> {
  const [settings, ws] = [readCheckSettings(args), onDeclared(ctx)];
  const request = { ...settings, heals: args.heal, env: args.env, secrets: await notifySecrets(ws) };
  const lostSecrets = async () =>
    (await import('../../operations/backup-schedules/resume-schedules.ts')).scheduleSecrets(ws);
  const managers = await (await installer()).installController(ws, { ...request, lostSecrets });
  ctx.ui.report({ cluster: ws.clusterName, installed: true, managers }, (ui) =>
    ui.line(`Installed the controller on ${compressNames(managers)}`),
  );
}

export async function runUninstall(ctx: Context): Promise<void> {
  const ws = onDeclared(ctx);
  const managers = await (await installer()).uninstallController(ws);
  ctx.ui.report({ cluster: ws.clusterName, installed: false, managers }, (ui) =>
    ui.line(`Removed the controller from ${compressNames(managers)}`),
  );
}

export async function printPolicy(ctx: Context): Promise<void> {
  const policy = await policyInUse(ctx);
  ctx.ui.report(JSON.parse(policy), (ui) => ui.line(policy.trimEnd()));
}
