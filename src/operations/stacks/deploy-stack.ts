/**
 * `belt stack deploy`.
 *
 * belt wraps Docker's own tools, and has no Compose loader. A project is read (`open-project.ts`), built
 * (`build-project.ts`) and described as a release (`describe-release.ts`). That release is observed
 * (`observe-release.ts`), planned (`plan-release.ts`) and run as a list of phases (`release-phases.ts`). Domains, disks,
 * balancers and stored logs take part through the `release` and `beforeRemoval` entries of their kinds.
 *
 * 1. `docker compose config` reads the project, and `planning/stacks/convert.ts` turns the result into a stack file by
 *    the table in `settings.ts`. What stack files lack is stored under `x-belt`, outside the digest of a service's
 *    definition. For stored variables, Compose gets a mirror of the project with another `.env` (`project-mirror.ts`).
 * 2. Images are checked and resolved to digests. Local ones go to the image store. `operations/keys/` keeps the
 *    cluster's keys out of builds, uploads and mounted files.
 * 3. `diff.ts` compares the file with the running services, `homes.ts` places each service with its data, and
 *    `waves.ts` orders them.
 * 4. The local `docker stack deploy` converts the changed services against a stand-in socket (`render-stack.ts`), which
 *    gives belt their specifications and registry logins.
 * 5. belt records a release with the earlier service specifications, so that a rerun can still roll back.
 * 6. belt sends each wave to the Engine API. During a long migration it releases the lease, and then returns to step 3.
 * 7. `verdict.ts` evaluates the tasks until they are healthy or fail. belt then removes old services, or rolls back.
 *
 * `planning/docker/jobs.ts` explains how a job is kept from running twice, and `planning/stacks/rollout.ts` how belt
 * chooses the order of nodes behind a load balancer.
 */
import { BeltError } from '../../errors.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { requireEngines } from '../engines/require-engines.ts';
import { checkVariables } from './check-variables.ts';
import type { ComposeRequest } from './run-compose.ts';
import { type Deployment, type ReleaseOptions, runRelease } from './run-release.ts';
import { withHooks } from '../../workspace/hooks.ts';
import { withinTimeout } from '../../workspace/deadline.ts';
import type { DeployOptions, ProjectOptions } from './deploy-options.ts';
import { buildProject } from './build-project.ts';
import { describeRelease } from './describe-release.ts';
import { refuseOutdatedSecrets } from './outdated-secrets.ts';
import { type OpenProject, openProject } from './open-project.ts';

/** Deploys a Compose project. Throws `config` before anything changes, and `failed` with the causes after a rollback. */
export function deployStack(
  whole: Workspace,
  compose: ComposeRequest,
  choice: DeployOptions & ProjectOptions,
): Promise<Deployment> {
  requireEngines(whole);
  if (choice.backUp !== undefined && whole.choice.grant !== undefined)
    throw new BeltError('forbidden', 'A deploy token cannot take a backup', {
      hint: 'Deploy without --backup. A schedule keeps its last backup before each migration.',
    });

  return withinTimeout(whole, choice, async (unleased, deadline) => {
    const project = await openProject(unleased, compose, choice);
    // Hooks run outside the lease, so that they can run belt themselves.
    return withHooks(unleased, { deploy: [project.stack] }, () =>
      deployProject(unleased, project, { ...choice, deadline }),
    );
  });
}

type Options = DeployOptions & ProjectOptions & Pick<ReleaseOptions, 'deadline'>;

async function deployProject(unleased: Workspace, project: OpenProject, options: Options): Promise<Deployment> {
  // A prompt, a build or a backup can take long, so they run before the lease is taken.
  const built = await buildProject(unleased, project, options);
  await backUpFirst(unleased, project, options);

  const check: ReleaseOptions['check'] = (planned) => {
    if (options.isBuiltIn) return;
    checkVariables(unleased, project.source, planned, options);
    refuseOutdatedSecrets(project.source, planned, options);
  };
  return runRelease(unleased, { ...options, stack: project.stack, check }, (ws, swarm) =>
    describeRelease(ws, swarm, built, options),
  );
}

async function backUpFirst(
  ws: Workspace,
  { stack, checked }: OpenProject,
  { backUp, deadline }: Options,
): Promise<void> {
  if (backUp === undefined) return;
  if (ws.choice.dryRun) ws.tell('backup_note', 'A backup is taken before the first step');
  else await deadline.excluding(() => backUp(ws, stack, checked.file));
}

/** Deploys one of belt's own projects. */
export const deployBuiltIn = (
  ws: Workspace,
  compose: ComposeRequest,
  { pull, timeoutMs }: { readonly pull: boolean; readonly timeoutMs: number | undefined },
): Promise<Deployment> =>
  deployStack(ws, compose, {
    pull,
    build: false,
    isBuiltIn: true,
    rollback: true,
    healthyMs: 2_000,
    timeoutMs,
    onPlan: () => undefined,
  });
