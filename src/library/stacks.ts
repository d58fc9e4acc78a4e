/** `belt stack deploy` and `belt stack rollback`. */
import * as v from 'valibot';

import type { DeployOptions } from '../operations/stacks/deploy-options.ts';
import { deployStack as deploy } from '../operations/stacks/deploy-stack.ts';
import { rollBackStack } from '../operations/stacks/roll-back-stack.ts';
import type { Step } from '../planning/steps/step.ts';
import { parseDuration } from '../workspace/duration.ts';
import { libraryFunction } from './call.ts';
import { BACKUP_FILE, type Checked, FLAG, optionalRequest, requiredRequest, TEXT } from './request.ts';
import type { Workplace } from './workplace.ts';
import type { Workspace } from '../workspace/workspace.ts';
import { backUpBeforeDeploy } from '../operations/backup/create/before-deploy.ts';

interface ReleaseRequest {
  /** The limit for the whole call. Default: `10m`, plus the waits that services and load balancers require. */
  readonly timeout?: string;
  /** How long every task must stay healthy. Default: `10s`. */
  readonly healthyFor?: string;
  /** Roll back if a service fails. Default: true. */
  readonly rollback?: boolean;
  /** Publish a port even if another program or container uses it. */
  readonly allowConflicts?: boolean;
  /** Succeed even if a URL stops answering or returns server errors. */
  readonly allowOutage?: boolean;
}

export interface DeployRequest extends ReleaseRequest {
  /** Default: the name of the Compose project. */
  readonly stack?: string;
  /** Compose files, relative to the workplace's folder. Default: as in Compose. */
  readonly files?: readonly string[];
  readonly envFiles?: readonly string[];
  readonly profiles?: readonly string[];
  /** Whether to build the images that exist already. Default: true. */
  readonly build?: boolean;
  /** Whether to use `compose.override.yaml`. belt stores the choice with the stack. */
  readonly override?: boolean;
  /** Required if a variable of the environment differs from the stored one, unless the listener chooses. */
  readonly variables?: 'stored' | 'shell';
  /** Follow tags that have moved. */
  readonly pull?: boolean;
  /** Replace live values that came from a container, from `docker stack deploy`, or from a newer copy of a secret. */
  readonly acceptChanges?: boolean;
  /** Store the server's env files when taking over a Compose project. Default: the listener chooses. */
  readonly importEnv?: boolean;
  /** Keep the deployed values of secrets instead of reading them. */
  readonly keepSecrets?: boolean;
  /** Take a backup first, and stop unless it has the stack's data. */
  readonly backup?: boolean;
  /** Run unchanged migrations too, for example after a restore. */
  readonly rerunMigrations?: boolean;
  /** Project directories that are data, and start empty on the server. */
  readonly dataDirs?: readonly string[];
  /** Writable project directories to upload as read-only files. */
  readonly configDirs?: readonly string[];
}

export interface RollbackRequest extends ReleaseRequest {
  readonly stack: string;
  /** Default: the previous successful release. */
  readonly release?: number;
  /** The values of the stored variables that have changed since. Required unless the listener chooses. */
  readonly variables?: 'current' | 'release';
}

export interface DeployResult {
  readonly stack: string;
  /** The release that is deployed. Null in a preview. */
  readonly release: number | null;
  readonly changes: readonly {
    readonly service: string;
    readonly change: 'create' | 'update' | 'remove' | 'unchanged';
    readonly details: readonly string[];
  }[];
  /** The volumes that get a node. */
  readonly pins: readonly { readonly volume: string; readonly node: string }[];
  readonly steps: readonly Step[];
  /** The routes of `belt.domain`. `status` is `healthy`, or `problem` explains it. */
  readonly domains?: readonly {
    readonly url: string;
    readonly service: string;
    readonly status: string;
    readonly problem: string | null;
  }[];
  readonly ports: readonly {
    readonly service: string;
    readonly port: number;
    readonly protocol: string;
    readonly mode: string;
  }[];
}

const RELEASE = {
  timeout: v.optional(TEXT),
  healthyFor: v.optional(TEXT, '10s'),
  rollback: v.optional(v.boolean(), true),
  allowConflicts: FLAG,
  allowOutage: FLAG,
};
const LIST = v.optional(v.array(TEXT), []);
const DEPLOY = {
  ...RELEASE,
  stack: v.optional(TEXT),
  files: v.optional(v.array(BACKUP_FILE), []),
  envFiles: LIST,
  profiles: LIST,
  build: v.optional(v.boolean()),
  override: v.optional(v.boolean()),
  variables: v.optional(v.picklist(['stored', 'shell'])),
  pull: FLAG,
  acceptChanges: FLAG,
  importEnv: v.optional(v.boolean()),
  keepSecrets: FLAG,
  backup: FLAG,
  rerunMigrations: FLAG,
  dataDirs: LIST,
  configDirs: LIST,
};
const ROLLBACK = {
  ...RELEASE,
  stack: TEXT,
  variables: v.optional(v.picklist(['current', 'release'])),
  release: v.optional(v.pipe(v.number(), v.safeInteger(), v.minValue(1))),
};

function optionsOf({
  timeout,
  healthyFor,
  rollback,
  allowConflicts,
  allowOutage,
}: {
  timeout?: string | undefined;
  healthyFor: string;
  rollback: boolean;
  allowConflicts: boolean;
  allowOutage: boolean;
}): DeployOptions {
  return {
    rollback,
    allowConflicts,
    allowOutage,
    timeoutMs: timeout === undefined ? undefined : parseDuration(timeout, 'timeout'),
    healthyMs: /^0s?$/.test(healthyFor) ? 0 : parseDuration(healthyFor, 'healthyFor'),
    onPlan: () => undefined,
  };
}

function runDeploy(ws: Workspace, request: Checked<typeof DEPLOY>): Promise<DeployResult> {
  const { stack: name, files, envFiles, profiles, ...rest } = request;
  const { build, override, pull, acceptChanges, importEnv, keepSecrets, rerunMigrations, dataDirs, configDirs } = rest;
  const backUp = rest.backup ? backUpBeforeDeploy : undefined;
  return deploy(
    ws,
    { name, files, envFiles, profiles },
    {
      ...optionsOf(rest),
      build,
      override,
      variables: rest.variables,
      pull,
      acceptChanges,
      importEnv,
      keepSecrets,
      rerunMigrations,
      dataDirs,
      configDirs,
      backUp,
    },
  );
}

function runRollback(ws: Workspace, request: Checked<typeof ROLLBACK>): Promise<DeployResult> {
  const { stack, release, variables, ...rest } = request;
  return rollBackStack(ws, stack, release, { ...optionsOf(rest), variables });
}

/** Deploys a Compose project. Rejects with `config` or `refused` before any service changes, and `failed` after a rollback. */
export const deployStack: (place: Workplace, request?: DeployRequest) => Promise<DeployResult> = libraryFunction(
  'stack deploy',
  [optionalRequest(DEPLOY)],
  runDeploy,
);

/** What {@link deployStack} would change. */
export const previewDeploy: (place: Workplace, request?: DeployRequest) => Promise<DeployResult> = libraryFunction(
  'stack deploy',
  [optionalRequest(DEPLOY)],
  runDeploy,
  { dryRun: true },
);

/** Deploys an earlier release again. Rejects with `failed` if there is none, or if it does not become healthy. */
export const rollbackStack: (place: Workplace, request: RollbackRequest) => Promise<DeployResult> = libraryFunction(
  'stack rollback',
  [requiredRequest(ROLLBACK)],
  runRollback,
);

/** What {@link rollbackStack} would change. */
export const previewRollback: (place: Workplace, request: RollbackRequest) => Promise<DeployResult> = libraryFunction(
  'stack rollback',
  [requiredRequest(ROLLBACK)],
  runRollback,
  { dryRun: true },
);
