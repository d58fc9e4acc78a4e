/** `belt stack deploy` and `belt stack rollback`. */
import { BeltError, cmd } from '../../errors.ts';
import { storedDigest } from '../../planning/images/reference.ts';
import { mapValues } from '../../planning/stacks/compose.ts';
import { spanOf } from '../../range/counted.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readCatalog } from '../../swarm/images/catalog.ts';
import { secretNamingKey } from '../../swarm/stacks/objects.ts';
import { type Release, readReleases } from '../../swarm/stacks/releases.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import { Workspace } from '../../workspace/workspace.ts';
import { requireEngines } from '../services/require-engines.ts';
import { closedPortWarnings } from './closed-ports.ts';
import { type ComposeRequest, checkStackName, readCompose, allServices } from './read-compose.ts';
import { type Deployment, type ReleaseOptions, runRelease } from './run-release.ts';
import { buildStack, withImages } from './stack-file.ts';
import { buildImages, inspectImages, resolveImages } from './stack-images.ts';

export interface DeployOptions extends Pick<ReleaseOptions, 'dryRun' | 'healthyMs' | 'rollback' | 'onPlan'> {
  /** The limit for the whole command, including a build and a rollback. */
  readonly timeoutMs: number;
}

/** The time at the end of `--timeout` that is kept for the diagnosis and the rollback. */
const reserveOf = (timeoutMs: number): number => Math.min(timeoutMs / 3, 90_000);

/** Runs `act` with a workspace that is aborted at the time limit. Throws `timeout` then. */
async function withinTimeout<T>(
  ws: Workspace,
  options: DeployOptions,
  act: (ws: Workspace, options: ReleaseOptions) => Promise<T>,
): Promise<T> {
  const { timeoutMs, healthyMs } = options;
  if (healthyMs >= timeoutMs - reserveOf(timeoutMs))
    throw new BeltError(
      'usage',
      `--timeout ${spanOf(timeoutMs)} leaves no time for --healthy-for ${spanOf(healthyMs)} and a rollback`,
    );
  const limit = AbortSignal.timeout(timeoutMs);
  const end = performance.now() + timeoutMs;
  const limited = new Workspace(
    { ...ws.ports, signal: AbortSignal.any([ws.signal, limit]) },
    ws.listener,
    ws.choice,
    ws.command,
    ws.consents,
  );
  try {
    return await act(limited, {
      ...options,
      verdictBy: end - reserveOf(timeoutMs),
      endBy: end - reserveOf(timeoutMs) / 4,
    });
  } catch (cause) {
    if (!limit.aborted || ws.signal.aborted || (cause instanceof BeltError && cause.code === 'failed')) throw cause;
    throw new BeltError('timeout', `Timed out after ${spanOf(timeoutMs)}`, {
      cause,
      hint: { rerun: true, text: 'Rerun the command to resume, with a longer --timeout if needed.' },
    });
  }
}

function withCluster<T>(ws: Workspace, dryRun: boolean, act: (ws: Workspace, swarm: Swarm) => Promise<T>): Promise<T> {
  return dryRun ? withSwarm(ws, ws.cluster(), (swarm) => act(ws, swarm)) : withLeasedSwarm(ws, act);
}

/** Deploys a Compose project. Throws `config` before anything changes, and `failed` with the causes after a rollback. */
export function deployStack(
  whole: Workspace,
  compose: ComposeRequest,
  choice: DeployOptions & { readonly build: boolean },
): Promise<Deployment> {
  requireEngines(whole);
  return withinTimeout(whole, choice, async (unleased, options) => {
    const { dryRun } = options;
    const loaded = await readCompose(unleased, compose);
    const { name: stack, secrets } = loaded.project;
    const checked = await buildStack(unleased, loaded, null);
    for (const warning of [...checked.warnings, ...(await closedPortWarnings(unleased, checked.file))])
      unleased.tell('stack_warning', warning);
    // A build can take long, so it runs before the lease is taken.
    const images = dryRun
      ? await inspectImages(unleased, loaded.project)
      : await buildImages(unleased, loaded.request, loaded.project, choice.build);
    const planned =
      dryRun && choice.build
        ? images.map((image) => (image.builtBy.length > 0 ? { ...image, local: null } : image))
        : images;
    return withCluster(unleased, dryRun, async (ws, swarm) => {
      const hasSecrets = Object.values(secrets).some(({ external }) => !external);
      const built = hasSecrets ? await buildStack(ws, loaded, await secretNamingKey(swarm, !dryRun)) : checked;
      const file = withImages(built.file, await resolveImages(ws, swarm, planned, dryRun));
      // As in Compose, a service of a profile that is not enabled is left alone.
      const keep = (): Promise<string[]> => allServices(ws, loaded.request);
      const imageVolumes = new Map(
        Object.entries(built.file.services).flatMap(([service, { image }]) => {
          const local = images.find(({ name }) => name === image)?.local;
          return local == null ? [] : [[service, local.Config] as const];
        }),
      );
      return runRelease(ws, swarm, { ...built, stack, file, keep, imageVolumes }, options);
    });
  });
}

/** Deploys an earlier release again: `number`, or the successful one before the current state. */
export function rollBackStack(
  whole: Workspace,
  stack: string,
  number: number | undefined,
  choice: DeployOptions,
): Promise<Deployment> {
  requireEngines(whole);
  checkStackName(stack);
  return withinTimeout(whole, choice, (unleased, options) =>
    withCluster(unleased, options.dryRun, async (ws, swarm) => {
      const target = rollbackTarget(stack, await readReleases(swarm, stack), number);
      // The digest that Docker resolved then, because a tag may have moved since.
      const services = mapValues(target.file.services, (service, name) => ({
        ...service,
        image: target.deployed[name]?.image ?? service.image,
      }));
      const stored = new Set((await readCatalog(swarm)).map(({ digest }) => digest));
      for (const [name, { image }] of Object.entries(services))
        if (storedDigest(image) !== null && !stored.has(storedDigest(image) ?? ''))
          ws.tell(
            'stack_warning',
            `The cluster no longer stores the image of service ${name}, so only nodes that still have it can run it`,
          );
      const keep = (absent: readonly string[]): Promise<string[]> =>
        Promise.resolve(absent.filter((name) => Object.hasOwn(target.deployed, name)));
      const description = `${ROLLBACK}${target.number}`;
      return runRelease(
        ws,
        swarm,
        { stack, file: { ...target.file, services }, objects: [], description, keep },
        options,
      );
    }),
  );
}

const ROLLBACK = 'roll back to release ';

function rollbackTarget(stack: string, releases: readonly Release[], number: number | undefined): Release {
  const deployed = releases.filter(({ status }) => status === 'deployed');
  const last = releases.findLast(({ status }) => status !== 'rolled back');
  // A rerun of an interrupted rollback has the same target.
  const resumed =
    last?.status === 'deploying' && last.description.startsWith(ROLLBACK)
      ? Number(last.description.slice(ROLLBACK.length))
      : undefined;
  const wanted = number ?? resumed;
  const target =
    wanted === undefined ? deployed.findLast((one) => one !== last) : deployed.find((one) => one.number === wanted);
  if (target !== undefined) return target;
  const what = wanted === undefined ? 'earlier successful release' : `successful release ${wanted}`;
  throw new BeltError('failed', `Stack ${stack} has no ${what}`, {
    hint: releases.length === 0 ? cmd`belt stack ls` : cmd`belt stack history ${stack}`,
  });
}
