/**
 * `belt stack deploy` and `belt stack rollback`.
 *
 * belt wraps Docker's own tools, and has no Compose loader. A release is observed (`observe-release.ts`), planned
 * (`plan-release.ts`) and run as a list of phases (`release-phases.ts`). Domains, disks, balancers and stored logs take
 * part through the `release` and `beforeRemoval` entries of their kinds.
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
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { storedDigest } from '../../planning/images/reference.ts';
import {
  type ComposeProject,
  extended,
  extensionOf,
  mapValues,
  type StackFile,
} from '../../planning/stacks/compose.ts';
import { defaultPortWarning } from '../../planning/stacks/routed.ts';
import { readCatalog } from '../../swarm/images/catalog.ts';
import { secretNamingKey } from '../../swarm/stacks/objects.ts';
import { readReleases } from '../../swarm/stacks/releases.ts';
import type { Release } from '../../swarm-agent/protocol/releases.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { requireEngines } from '../engines/require-engines.ts';
import { closedPortWarnings } from './closed-ports.ts';
import { checkVariables, originOf, settleStore } from './check-variables.ts';
import { loadProject } from './load-project.ts';
import { type LoadedProject, checkStackName, composeFiles, allServices } from './read-compose.ts';
import type { ComposeRequest } from './run-compose.ts';
import { openStore, readStoreIndex } from '../../swarm/stacks/variables.ts';
import type { StackStore } from '../../planning/variables/store.ts';
import { type Deployment, type ReleaseOptions, runRelease } from './run-release.ts';
import { buildStack } from './stack-file.ts';
import { resolveImages } from './stack-images.ts';
import { readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { readDockerNodes } from '../../swarm/tasks/read-workload.ts';
import { withHooks } from '../../workspace/hooks.ts';
import { prepareImages } from './build-images.ts';
import { withinTimeout } from '../../workspace/deadline.ts';
import { readAgain } from '../../workspace/read-ahead.ts';
import { planningReads } from './release-reads.ts';
import { renderFiles } from './render-stack.ts';
import { requireGranted } from './require-granted.ts';
import { runSecretCommands } from './secret-commands.ts';
import { trustedKeys, verifySignature } from './signed-images.ts';
import { protectBuilds } from '../keys/ignore-files.ts';
import { refuseStackWithKeys } from '../keys/stack-files.ts';
import { warnOfStoredKeys } from '../keys/stored-images.ts';
import { deployedSecrets, withKeptSecrets } from '../../planning/stacks/secrets.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { keepServerPaths } from './server-paths.ts';
import { projectCommit } from './project-commit.ts';

export interface DeployOptions extends Pick<ReleaseOptions, 'healthyMs' | 'rollback' | 'allowConflicts' | 'onPlan'> {
  /** The limit for the whole command, including a build and a rollback. Waits for load balancers extend the default. */
  readonly timeoutMs: number | undefined;
}

export interface ProjectOptions {
  /** Rebuild all images, or none. By default, belt rebuilds those that it has built. */
  readonly build: boolean | undefined;
  /** Whether to read an override file that the request does not name. */
  readonly override?: boolean | undefined;
  /** The project is one of belt's own, and not a checkout of the operator. */
  readonly isBuiltIn?: boolean;
  readonly pull?: boolean;
  /** Deploy Compose's values where `docker stack deploy` has read the same file differently. */
  readonly acceptChanges?: boolean;
  /** Backs up the stack's data when the images are ready. Backups span features, so the caller supplies this. */
  readonly backUp?: ((ws: Workspace, stack: string, file: StackFile) => Promise<void>) | undefined;
  readonly rerunMigrations?: boolean | undefined;
  /** Read only the secrets that are not deployed yet. */
  readonly keepSecrets?: boolean | undefined;
}

async function readDeployedSecrets(swarm: Swarm, project: ComposeProject): Promise<Map<string, string>> {
  const [services, releases] = await Promise.all([
    readLiveServices(swarm, project.name),
    readReleases(swarm, project.name),
  ]);
  return deployedSecrets(project, { services, releases });
}

/** Deploys a Compose project. Throws `config` before anything changes, and `failed` with the causes after a rollback. */
export function deployStack(
  whole: Workspace,
  compose: ComposeRequest,
  choice: DeployOptions & ProjectOptions,
): Promise<Deployment> {
  requireEngines(whole);
  const { dryRun = false } = whole.choice;
  const { build, override, backUp, isBuiltIn = false, pull = false, acceptChanges = false } = choice;
  if (backUp !== undefined && whole.choice.grant !== undefined)
    throw new BeltError('forbidden', 'A deploy token cannot take a backup', {
      hint: 'Deploy without --backup. A schedule keeps its last backup before each migration.',
    });

  return withinTimeout(whole, choice, async (unleased, deadline) => {
    const cluster = withSwarm(unleased, unleased.cluster(), (swarm) =>
      Promise.all([readDockerNodes(swarm), readStoreIndex(swarm)]),
    ).catch(failureIn);
    const storeOf = async (stack: string): Promise<StackStore | null> => {
      requireGranted(whole, stack);
      const found = await cluster;
      if (isBeltError(found)) return null;
      return openStore(found[1], stack, () =>
        withSwarm(unleased, unleased.cluster(), (swarm) => secretNamingKey(swarm, false)),
      );
    };
    const [source, found] = await Promise.all([
      loadProject(unleased, compose, { storeOf, override, asks: true }),
      cluster,
    ]);
    const nodes = isBeltError(found) ? found : found[0];
    const local = source.loaded;
    const written = isBeltError(nodes) ? local : await keepServerPaths(unleased, local);
    const keepingSecrets = async (swarm: Swarm, loaded: LoadedProject): Promise<LoadedProject> => {
      return { ...loaded, project: withKeptSecrets(loaded.project, await readDeployedSecrets(swarm, written.project)) };
    };
    const project = choice.keepSecrets
      ? await withSwarm(unleased, unleased.cluster(), (swarm) => keepingSecrets(swarm, written))
      : written;

    // A mistake in the files is reported first, and before any command runs.
    const checked = await buildStack(unleased, project, null, isBeltError(nodes) ? [] : nodes);
    refuseStackWithKeys(unleased.home, project.project, checked.objects);
    if (isBeltError(nodes)) throw nodes;
    const {
      project: { name: stack, secrets },
      request,
    } = written;
    for (const warning of [...checked.warnings, ...(await closedPortWarnings(unleased, checked.file))])
      unleased.tell('stack_warning', warning);
    // Hooks run outside the lease, so that they can run belt themselves.
    return withHooks(unleased, { deploy: [stack] }, async () => {
      // A prompt or a build can take long, so they run before the lease is taken.
      using building = unleased.choice.link?.connections.keepOpen();
      const loaded = { ...project, outputs: await runSecretCommands(unleased, project) };
      if (loaded.outputs.size > 0)
        refuseStackWithKeys(unleased.home, project.project, (await buildStack(unleased, loaded, null)).objects);
      const commit = isBuiltIn ? undefined : await projectCommit(unleased, project.folder);
      if (!dryRun) protectBuilds(unleased, project.project);
      const choices = { build, rebuild: source.store.answers.rebuild, dryRun };
      const { images, unbuilt, rebuild } = await prepareImages(unleased, loaded, checked.file, nodes, choices);
      building?.[Symbol.dispose]();
      const locals = images.flatMap(({ name, users, local: [image] }) =>
        image === undefined ? [] : [...users.keys()].map((service) => ({ service, name, image })),
      );

      for (const { service, image } of locals) {
        const warning = defaultPortWarning(service, project.project.services[service], image.exposed);
        if (warning !== null) unleased.tell('stack_warning', warning);
      }

      if (backUp !== undefined && dryRun) unleased.tell('backup_note', 'A backup is taken before the first step');
      else if (backUp !== undefined) await deadline.excluding(() => backUp(unleased, stack, checked.file));

      const check: ReleaseOptions['check'] = (planned) =>
        isBuiltIn ? undefined : checkVariables(unleased, source, planned);
      return runRelease(unleased, { ...choice, stack, deadline, check }, async (ws, swarm) => {
        if (!dryRun) await settleStore(ws, swarm, source, { ...source.answers, rebuild });
        const withResolved = await resolveImages(ws, swarm, stack, images, { dryRun, pull });
        await readAgain(ws, planningReads(stack));
        const hasSecrets = Object.values(secrets).some(({ external }) => !external);
        // A colleague may have changed a secret during the build.
        const current = choice.keepSecrets ? await keepingSecrets(swarm, loaded) : loaded;
        const { file, objects } = hasSecrets
          ? await buildStack(ws, current, await secretNamingKey(swarm, !dryRun))
          : checked;
        return {
          stack,
          file: withResolved(file),
          objects,
          commit: unbuilt.length === 0 ? commit : undefined,
          unbuilt,
          ...(!isBuiltIn && {
            sources: source.sources,
            origin: originOf(ws, source),
          }),
          rerunsMigrations: choice.rerunMigrations,
          isNameImplied: compose.name === undefined,
          imageVolumes: new Map(locals.map(({ service, image }) => [service, image.Config])),
          localImages: new Map(
            locals
              .filter(({ image }) => !pull || image.RepoDigests.length === 0)
              .map(({ service, name, image }) => [service, { name, id: image.Id }]),
          ),
          // As in Compose, a service of a profile that is not enabled is left alone.
          keep: async (absent) => {
            const all = await allServices(unleased, request);
            const isDisabled = (name: string): boolean => all.includes(name) && !(name in file.services);
            return absent.filter((name) => isDisabled(name) || isDisabled(name.replace(/-pre-start-\d+$/, '')));
          },
          readAsDocker: async () =>
            acceptChanges
              ? null
              : renderFiles(unleased, stack, await composeFiles(unleased, request), request.stdin ?? '').catch(
                  (error: unknown) => failureIn(error) && null,
                ),
        };
      });
    });
  });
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

/** Deploys an earlier release again: `number`, or the successful one before the current state. */
export function rollBackStack(
  whole: Workspace,
  stack: string,
  number: number | undefined,
  choice: DeployOptions,
): Promise<Deployment> {
  requireEngines(whole);
  checkStackName(stack);
  requireGranted(whole, stack);
  return withinTimeout(whole, choice, (unleased, deadline) =>
    withHooks(unleased, { rollback: [stack] }, () =>
      runRelease(unleased, { ...choice, stack, deadline }, async (ws, swarm) => {
        const target = rollbackTarget(stack, await readReleases(swarm, stack), number);
        const { grant, commit } = target;
        if (grant !== undefined) (await import('./check-release.ts')).checkStoredFile(target);
        // The digest that Docker resolved then, because a tag may have moved since.
        const services = mapValues(target.file.services, (service, name) => {
          const { reference = service.image, platforms = [] } = extensionOf(service).resolved ?? {};
          return extended(service, { resolved: { reference: target.deployed[name]?.image ?? reference, platforms } });
        });
        const keysOf = await trustedKeys(ws);
        const running = (await readLiveServices(swarm, stack)).map(({ Spec }) => Spec.TaskTemplate.ContainerSpec.Image);
        for (const image of new Set(
          Object.values(services).map((service) => extensionOf(service).resolved?.reference ?? ''),
        ))
          if (keysOf(image).length > 0 && !running.includes(image)) await verifySignature(ws, image, keysOf(image));
        const catalog = await readCatalog(swarm);
        const used = new Set(Object.values(services).map(({ image }) => storedDigest(image)));
        await warnOfStoredKeys(
          ws,
          swarm,
          catalog.filter(({ digest }) => used.has(digest)),
        );
        const stored = new Set(catalog.map(({ digest }) => digest));
        for (const [name, { image }] of Object.entries(services))
          if (storedDigest(image) !== null && !stored.has(storedDigest(image) ?? ''))
            ws.tell(
              'stack_warning',
              `The cluster no longer stores the image of service ${name}, so only nodes that still have it can run it`,
            );
        const keep = (absent: readonly string[]): Promise<string[]> =>
          Promise.resolve(absent.filter((name) => Object.hasOwn(target.deployed, name)));
        const description = `roll back to release ${target.number}`;
        return {
          stack,
          file: { ...target.file, services },
          objects: [],
          description,
          keep,
          isRollback: true,
          rollbackTo: target.number,
          origin: target.origin,
          grant,
          commit,
        };
      }),
    ),
  );
}

function rollbackTarget(stack: string, releases: readonly Release[], number: number | undefined): Release {
  const deployed = releases.filter(({ status }) => status === 'deployed');
  const last = releases.findLast(({ status }) => status !== 'rolled back');
  // A rerun of an interrupted rollback has the same target.
  const resumed = last?.status === 'deploying' ? last.rollbackTo : undefined;
  const wanted = number ?? resumed;
  const target =
    wanted === undefined ? deployed.findLast((one) => one !== last) : deployed.find((one) => one.number === wanted);
  if (target !== undefined) return target;
  const what = wanted === undefined ? 'earlier successful release' : `successful release ${wanted}`;
  throw new BeltError('failed', `Stack ${stack} has no ${what}`, {
    hint: releases.length === 0 ? cmd`belt stack ls` : cmd`belt stack history ${stack}`,
  });
}
