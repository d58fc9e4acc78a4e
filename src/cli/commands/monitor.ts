/** `belt monitor`: the monitoring stack. */
import { readFileSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { renewExporterCertificate } from '../../operations/metrics/exporter-certificate.ts';
import { deployMonitor, removeMonitor } from '../../operations/metrics/monitor.ts';
import { alertmanagerConfig } from '../../planning/metrics/alertmanager.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { defineCommand } from '../command.ts';
import type { Context } from '../command-context.ts';
import { DRY_RUN, flag, text, textOr } from '../options.ts';
import { showDeployment, showStackPlan } from '../views/stacks.ts';

const EXCLUSIVE = ['renew', 'webhook', 'alertmanager-config'] as const;
const PASSWORD_COMMAND = 'belt service exec monitoring_grafana -- cat /run/secrets/grafana_password';

/** The Alertmanager configuration that the flags specify, or null. Throws `usage`. */
function readAlertmanager(cwd: string, webhook: string | undefined, file: string | undefined): string | null {
  if (webhook !== undefined && !(/^https?:\/\/\S+$/.test(webhook) && URL.canParse(webhook)))
    throw new BeltError('usage', '--webhook requires an http:// or https:// URL');
  if (webhook !== undefined) return alertmanagerConfig(webhook);
  try {
    return file === undefined ? null : readFileSync(path.resolve(cwd, file), 'utf8');
  } catch (cause) {
    throw new BeltError('usage', `Failed to read --alertmanager-config: ${(cause as Error).message}`, { cause });
  }
}

async function remove(ctx: Context): Promise<void> {
  const removed = await removeMonitor(ctx);
  ctx.ui.report({ removed: removed?.services ?? [] }, (ui) =>
    ui.line(removed === null ? 'The monitoring stack is not deployed' : 'Removed the monitoring stack'),
  );
}

async function renew(ctx: Context): Promise<void> {
  const expires = await renewExporterCertificate(ctx, true);
  if (expires === null)
    throw new BeltError('failed', 'The monitoring stack is not deployed', { hint: cmd`belt monitor` });
  ctx.ui.report({ expires }, (ui) => ui.line(`Renewed the exporter's certificate until ${expires.slice(0, 10)}`));
}

export const rm = defineCommand({ options: DRY_RUN, examples: ['belt monitor rm'], run: remove });

export const command = defineCommand({
  options: {
    ...DRY_RUN,
    webhook: text('URL that Alertmanager sends alerts to (default: keep the current receivers)'),
    'alertmanager-config': text('Alertmanager configuration file, for other receivers'),
    'compose-file': {
      ...text('Deploy your copy from belt stack init monitoring instead of the built-in stack (repeatable)'),
      alias: 'c',
      array: true,
    },
    timeout: textOr('10m', 'Time limit for the deployment, including a rollback'),
    'healthy-for': textOr('10s', 'Time that every task must stay healthy'),
    renew: flag("Only renew the exporter's certificate"),
  },
  examples: ['belt monitor --webhook https://example.com/alerts'],
  async run(ctx, args) {
    const [first, second] = EXCLUSIVE.filter((name) => args[name] !== undefined && args[name] !== false);
    if (second !== undefined) throw new BeltError('usage', `--${first} cannot be used with --${second}`);
    if (args.renew) return renew(ctx);
    const deployment = await deployMonitor(ctx, {
      files: args['compose-file'] ?? [],
      alertmanager: readAlertmanager(ctx.ports.cwd, args.webhook, args['alertmanager-config']),
      timeoutMs: parseDuration(args.timeout, 'timeout'),
      healthyMs: parseDuration(args['healthy-for'], 'healthy-for'),
      onPlan: (plan) => showStackPlan(ctx.ui, plan),
    });
    showDeployment(ctx, deployment);
    if (deployment.ports.some(({ service }) => service === 'grafana'))
      ctx.ui.note(`Log in to Grafana as admin. To print the password, run: ${PASSWORD_COMMAND}`);
  },
});
