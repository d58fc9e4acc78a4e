/** `belt stack deploy`, `config` and `rollback`. */
import { BeltError, failureIn } from '../../errors.ts';
import type { DeployOptions } from '../../operations/stacks/deploy-options.ts';
import { deployStack } from '../../operations/stacks/deploy-stack.ts';
import { rollBackStack } from '../../operations/stacks/roll-back-stack.ts';
import type { ComposeRequest } from '../../operations/stacks/run-compose.ts';
import { stackConfig } from '../../operations/stacks/stack-file.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { defineCommand } from '../command.ts';
import type { Context } from '../command-context.ts';
import { DATA_LOSS, flag, text } from '../options.ts';
import { showDeployment, showStackPlan, withoutEmpty } from '../views/stacks.ts';
import { HEALTH_WAIT, healthWait } from '../requests/service-options.ts';
import { projectStack } from '../../operations/stacks/project.ts';

const COMPOSE = {
  'compose-file': {
    ...text('Compose file, or - for stdin (repeatable; default: compose.yaml and its override)'),
    alias: ['c', 'f'],
    array: true,
  },
  'env-file': { ...text('File with variables (repeatable; default: stored variables, or .env)'), array: true },
  variables: {
    ...text('Value to use if a variable of the shell differs from the stored one (default: ask)'),
    choices: ['stored', 'shell'] as const,
  },
  override: {
    type: 'boolean',
    describe: 'Use compose.override.yaml, or not with --no-override (deploy stores the choice)',
  },
  profile: { ...text('Enable the services of a profile (repeatable)'), array: true },
  'data-dir': { ...text('Project directory that is data, and starts empty on the server (repeatable)'), array: true },
  'config-dir': { ...text('Writable project directory to upload as read-only files (repeatable)'), array: true },
} as const;

const RELEASE = {
  'dry-run': flag('Show the changes without deploying them'),
  ...DATA_LOSS,
  'allow-conflicts': flag('Publish a port that another program uses, although only one of them can serve it'),
  'allow-outage': flag('Succeed even if a URL stops answering or returns server errors'),
  ...HEALTH_WAIT,
  rollback: { type: 'boolean', default: true, describe: 'Roll back if a service fails (default: true)' },
} as const;

type List = readonly string[] | undefined;

function composeRequest(args: {
  readonly name: string | undefined;
  readonly 'compose-file': List;
  readonly 'env-file': List;
  readonly profile: List;
}): ComposeRequest {
  return {
    name: args.name,
    files: args['compose-file'] ?? [],
    envFiles: args['env-file'] ?? [],
    profiles: args.profile ?? [],
  };
}

function deployOptions(
  ctx: Context,
  args: {
    readonly timeout: string | undefined;
    readonly 'healthy-for': string;
    readonly rollback: boolean;
    readonly 'allow-conflicts': boolean;
    readonly 'allow-outage': boolean;
  },
): DeployOptions {
  return {
    ...healthWait(args),
    rollback: args.rollback,
    allowConflicts: args['allow-conflicts'],
    allowOutage: args['allow-outage'],
    onPlan: (plan) => showStackPlan(ctx.ui, plan),
  };
}

export const deploy = defineCommand({
  positionals: { name: 'optional' },
  options: {
    ...COMPOSE,
    build: {
      type: 'boolean',
      describe: 'Build the images, or only the missing ones with --no-build (default: build)',
    },
    pull: flag('Update services whose image tag has moved'),
    backup: flag("Take a backup first, and stop unless it has the stack's data"),
    'keep-secrets': flag('Keep the deployed values of secrets instead of reading them'),
    'rerun-migrations': flag('Run unchanged migrations too, for example after a restore'),
    'accept-changes': flag('Replace live values from the server, docker stack deploy or a newer secret file'),
    'import-env': {
      type: 'boolean',
      describe: "Store the server's env files when taking over a Compose project (default: ask)",
    },
    ...RELEASE,
  },
  examples: ['belt deploy', 'belt deploy --no-override', 'belt stack deploy -c compose.yaml -c compose.prod.yaml shop'],
  async run(ctx, args) {
    showDeployment(
      ctx,
      await deployStack(ctx, composeRequest(args), {
        ...deployOptions(ctx, args),
        build: args.build,
        override: args.override,
        variables: args.variables,
        dataDirs: args['data-dir'],
        configDirs: args['config-dir'],
        pull: args.pull,
        backUp: args.backup
          ? (await import('../../operations/backup/create/before-deploy.ts')).backUpBeforeDeploy
          : undefined,
        rerunMigrations: args['rerun-migrations'],
        keepSecrets: args['keep-secrets'],
        importEnv: args['import-env'],
        acceptChanges: args['accept-changes'],
      }),
    );
  },
});

/** `belt stack config` reads the stored variables with a deploy token too, but also works where no manager answers. */
async function withOptionalToken<T>(ctx: Context, act: (ws: Workspace) => Promise<T>): Promise<T> {
  if (!ctx.ports.env['BELT_TOKEN']) return act(ctx);

  const { withToken } = await import('../../operations/tokens/use-token.ts');
  let isConnected = false;
  try {
    return await withToken(ctx, ({ env }, choice) => {
      isConnected = true;
      return act(ctx.with(choice, { env }));
    });
  } catch (error) {
    if (isConnected) throw error;
    ctx.tell('stack_warning', `Using the local .env, because BELT_TOKEN does not work: ${failureIn(error).message}`);
    return act(ctx);
  }
}

export const config = defineCommand({
  positionals: { name: 'optional' },
  options: { ...COMPOSE, trust: flag('Approve the commands of secrets, instead of printing the file') },
  examples: ['belt stack config', 'belt stack config -c compose.yaml --json'],
  async run(ctx, args) {
    const options = { ...args, dataDirs: args['data-dir'], configDirs: args['config-dir'] };
    const { file, warnings } = await withOptionalToken(ctx, (ws) => stackConfig(ws, composeRequest(args), options));
    if (args.trust)
      return ctx.ui.report({ trusted: true }, (ui) => ui.line('The commands of the secrets are approved'));
    for (const warning of warnings) ctx.ui.warn(warning, 'stack_warning');
    const { stringify } = await import('yaml');
    const shown = withoutEmpty(file);
    ctx.ui.report(shown, (ui) =>
      ui.line(stringify(shown, { compat: 'yaml-1.1', lineWidth: 0, aliasDuplicateObjects: false }).trimEnd()),
    );
  },
});

export const rollback = defineCommand({
  positionals: { name: 'optional', release: 'optional' },
  options: {
    variables: {
      ...text('Values of the stored variables that have changed (default: ask)'),
      choices: ['current', 'release'] as const,
    },
    ...RELEASE,
  },
  examples: ['belt stack rollback shop', 'belt stack rollback shop 4 --dry-run'],
  async run(ctx, args) {
    if (args.release !== undefined && !/^[1-9]\d{0,8}$/.test(args.release))
      throw new BeltError('usage', `Invalid release '${args.release}': expected a number from belt stack history`);
    const release = args.release === undefined ? undefined : Number(args.release);
    showDeployment(
      ctx,
      await rollBackStack(ctx, args.name ?? (await projectStack(ctx)), release, {
        ...deployOptions(ctx, args),
        variables: args.variables,
      }),
    );
  },
});
