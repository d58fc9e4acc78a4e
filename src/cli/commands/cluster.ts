/** `belt cluster new|update|use|config` creates, configures and selects clusters. */
import {
  configurationOf,
  configureCluster,
  createCluster,
  useCluster,
} from '../../operations/declaration/configure-cluster.ts';
import { fetchSecrets } from '../../workspace/assignments.ts';
import { defineCommand } from '../command.ts';
import { LOCKOUT, DRY_RUN, flag, text } from '../options.ts';
import { describeRuleChanges } from '../views/rule-changes.ts';

/** Creates a cluster with its CA, keys and configuration, and switches to it. */
export const create = defineCommand({
  positionals: { name: 'one' },
  options: {
    define: {
      type: 'array',
      string: true,
      describe: 'Set a configuration key, as KEY=VALUE (repeatable)',
      requiresArg: true,
      default: [] as string[],
    },
  },
  examples: [
    'belt cluster new --driver digitalocean swarm2k',
    'belt cluster new prod --define region=sgp1 --define ssh_user=debian',
  ],
  async run(ctx, { name, define }) {
    const driver = ctx.flags.driver === undefined ? [] : [`driver=${ctx.flags.driver}`];
    const assignments = [...driver, ...(await fetchSecrets(define, ctx.ports))];
    const { folder, already } = await createCluster(ctx, name, assignments);
    const message = already
      ? `Cluster ${name} already exists. Switched to it.`
      : `Created cluster ${name} and switched to it`;
    ctx.ui.report({ cluster: name, folder }, (ui) => ui.line(message));
  },
});

/** `KEY=` removes a key. */
export const update = defineCommand({
  positionals: { assignments: 'many' },
  options: { ...DRY_RUN, ...LOCKOUT },
  examples: [
    'belt cluster update region=sgp1',
    'belt cluster update ec2.disk_gb=40 image=',
    'belt cluster update machine_proxy=http://10.0.0.4:3128',
    'belt cluster update digitalocean.token=- < token',
  ],
  async run(ctx, { assignments }) {
    const { already, next, rules } = await configureCluster(ctx, await fetchSecrets(assignments, ctx.ports));
    const updated = already ? [] : assignments.map((text) => text.split('=')[0]);
    ctx.ui.report({ cluster: ctx.clusterName, updated, rules }, (ui) => {
      for (const line of describeRuleChanges(rules)) ui.line(line);
      if (already) return ui.line(`${ctx.clusterName}: configuration unchanged`);
      for (const [key, value] of assignments.map((text) => text.split('=', 2)))
        ui.line(`${ctx.clusterName}: ${key} ${value === '' ? 'removed' : 'set'}`);
    });
    for (const command of next) ctx.ui.note(`To update existing machines, run: ${command}`);
  },
});

/** Selects the cluster for commands without `--cluster`. */
export const use = defineCommand({
  positionals: { name: 'one' },
  examples: ['belt cluster use prod'],
  async run(ctx, { name: cluster }) {
    const changed = useCluster(ctx, cluster);
    ctx.ui.report({ cluster }, (ui) => ui.line(`${changed ? 'Switched to' : 'Already using'} cluster ${cluster}`));
  },
});

/** Prints each effective setting and its source. Secrets are masked. */
export const config = defineCommand({
  options: {
    trust: flag('Review and approve settings that use your credentials or machines'),
    file: text('Cluster file to approve with --trust (default: the nearest belt.cluster.yml)'),
  },
  examples: ['belt cluster config', 'belt cluster config --trust'],
  async run(ctx, { trust, file }) {
    // Throws if the specified cluster does not exist.
    ctx.cluster();
    const claims = trust
      ? await (await import('../../operations/groups/setup-files.ts')).clusterFileClaims(ctx, file)
      : [];
    const settings = await configurationOf(ctx, trust, claims);
    ctx.ui.report({ cluster: ctx.clusterName, settings }, (ui) =>
      ui.table(settings, {
        KEY: ({ key }) => key,
        VALUE: ({ value }) => (typeof value === 'string' ? value : JSON.stringify(value)),
        FROM: ({ source }) => source,
      }),
    );
  },
});
