/** Deploys a release of a stack. `belt stack deploy` and `belt stack rollback` both end here. */
import { BeltError, cmd, failureIn } from '../../errors.ts';
import { mapValues, pick, type StackFile } from '../../planning/stacks/compose.ts';
import { settingsOf } from '../../planning/stacks/diff.ts';
import { DEFINITION_LABEL, type LiveService, shortName } from '../../planning/stacks/live.ts';
import { DeploymentWatch, type StackObservation } from '../../planning/stacks/verdict.ts';
import type { Actions } from '../../planning/steps/step.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { createObjects, pruneReleases } from '../../swarm/stacks/objects.ts';
import { observeStack } from '../../swarm/stacks/read-stack.ts';
import { createRelease, finishRelease, type Release, readReleases } from '../../swarm/stacks/releases.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { pruneStoredImages } from '../images/prune-images.ts';
import { awaitStack, undoRelease } from './await-stack.ts';
import { dockerStackDeploy } from './docker-stack.ts';
import { isDefinedBy, named, planRelease, type ReleaseRequest, type StackPlan } from './plan-release.ts';
import { shortDigest } from './stack-file.ts';
import { awaitPins, setHome } from '../../swarm/volumes/volume-services.ts';
import { withVolumeAccess } from '../volumes/volume-access.ts';
import { carryData } from './anonymous-data.ts';
import { type ReleaseData, withData } from './release-data.ts';
import { isJob } from '../../planning/docker/objects.ts';
import { labelOneTime } from './exited-tasks.ts';
import { withJournalEntry } from '../../swarm/records/journal.ts';

export interface ReleaseOptions {
  readonly dryRun: boolean;
  readonly healthyMs: number;
  readonly rollback: boolean;
  /** When the verdict is due, and when the rollback must have ended, in ms of `performance.now()`. */
  readonly verdictBy: number;
  readonly endBy: number;
  /** Called with the plan before anything is changed. */
  readonly onPlan: (plan: StackPlan) => void;
}

export interface Deployment extends StackPlan {
  /** The release that is deployed. Null for a dry run. */
  readonly release: number | null;
  /** The published ports. `mode` is `ingress` or `host`. */
  readonly ports: readonly {
    readonly service: string;
    readonly port: number;
    readonly protocol: string;
    readonly mode: string;
  }[];
}

/** Throws `failed` with the causes if a service does not become healthy. The caller holds the lease. */
export async function runRelease(
  ws: Workspace,
  swarm: Swarm,
  request: ReleaseRequest,
  options: ReleaseOptions,
): Promise<Deployment> {
  const [before, releases] = await Promise.all([
    observeStack(swarm, request.stack, new Set()),
    readReleases(swarm, request.stack),
  ]);
  const { plan, data } = await planRelease(ws, swarm, request, before, releases, options.dryRun);
  options.onPlan(plan);
  if (options.dryRun) return { ...plan, release: null, ports: [] };
  return new ReleaseRun(ws, swarm, request, options, { plan, data, before, releases }).run();
}

/** How long Docker may take to show a new node label, ms. */
const LABEL_MS = 60_000;

interface Planned {
  readonly plan: StackPlan;
  readonly data: ReleaseData;
  readonly before: StackObservation;
  readonly releases: readonly Release[];
}

class ReleaseRun {
  readonly #ws: Workspace;
  readonly #swarm: Swarm;
  readonly #request: ReleaseRequest;
  readonly #options: ReleaseOptions;
  readonly #planned: Planned;
  #services: readonly LiveService[] = [];

  constructor(ws: Workspace, swarm: Swarm, request: ReleaseRequest, options: ReleaseOptions, planned: Planned) {
    [this.#ws, this.#swarm, this.#request, this.#options, this.#planned] = [ws, swarm, request, options, planned];
  }

  async run(): Promise<Deployment> {
    const [swarm, { plan, releases }] = [this.#swarm, this.#planned];
    const last = releases.at(-1);
    const isChange = named(plan, 'create', 'update', 'remove').length > 0;
    const current = releases.findLast(({ status }) => status === 'deployed');
    const isSettled = !isChange && current !== undefined && (last === current || last?.status === 'rolled back');
    if (isChange && performance.now() + this.#options.healthyMs > this.#options.verdictBy)
      throw new BeltError(
        'failed',
        'Too little of --timeout is left to verify the deployment. No service was changed.',
        {
          hint: { rerun: true, text: 'Rerun the command. Images that were built or uploaded are reused.' },
        },
      );
    const release = isSettled ? null : await this.#begin(last);
    const execute = (): Promise<void> =>
      runPlan(this.#ws, { steps: plan.steps, actions: this.#actions(release), managers: null, journal: 'caller' });
    const command = `release ${release?.number ?? current?.number}: ${release?.description ?? 'pin volumes'}`;
    const entry = { action: 'stack deploy', subject: [plan.stack], keeps: {}, command };
    await (release === null && plan.pins.length === 0 ? execute() : withJournalEntry(swarm, entry, execute));
    const services = this.#services.filter(({ Spec }) => !named(plan, 'remove').includes(shortName(Spec)));
    if (release !== null) {
      const deployed = services.map(
        ({ Spec }) =>
          [
            shortName(Spec),
            { image: Spec.TaskTemplate.ContainerSpec.Image, settings: shortDigest(settingsOf(Spec)) },
          ] as const,
      );
      await finishRelease(swarm, release, 'deployed', Object.fromEntries(deployed));
      await this.#cleanUp();
    }
    const ports = services.flatMap(({ Spec, Endpoint }) =>
      Endpoint.Ports.flatMap(({ PublishedPort: port, Protocol: protocol, PublishMode: mode }) =>
        port === undefined ? [] : { service: shortName(Spec), port, protocol, mode },
      ),
    );
    return { ...plan, release: (release ?? current)?.number ?? null, ports };
  }

  /** Records the release before anything changes, with what is needed to undo it. */
  async #begin(last: Release | undefined): Promise<Release> {
    const [ws, swarm, { stack, file, description }, { plan, data, before }] = [
      this.#ws,
      this.#swarm,
      this.#request,
      this.#planned,
    ];
    const specs = new Map(before.services.map(({ Spec }) => [shortName(Spec), Spec]));
    const own = named(plan, 'create', 'update').map((name) => [name, specs.get(name) ?? null] as const);
    // After an interrupted deployment, the state to go back to is the one before that deployment.
    const earlier = { ...Object.fromEntries(own), ...(last?.status === 'deploying' && last.undo) };
    const undo = mapValues(earlier, (spec) => spec && withData(spec, data));
    const changes = plan.changes
      .filter(({ change }) => change !== 'unchanged')
      .map(({ change, service }) => `${change} ${service}`);
    const release = await createRelease(swarm, stack, {
      version: 1,
      number: (last?.number ?? 0) + 1,
      createdAt: new Date(ws.ports.now()).toISOString(),
      by: ownCertificate(ws.cluster().files).name,
      description: description ?? (changes.join(', ') || `resume release ${last?.number ?? 0}`),
      file,
      undo,
    });
    if (last?.status === 'deploying') await finishRelease(swarm, last, 'interrupted');
    return release;
  }

  #actions(release: Release | null): Actions {
    const [ws, swarm, { stack, file, objects }, { plan, data, before }] = [
      this.#ws,
      this.#swarm,
      this.#request,
      this.#planned,
    ];
    // The tasks of a job that succeeded in an earlier release may be gone from Docker's history.
    const current = this.#planned.releases.findLast(({ status }) => status === 'deployed');
    const finished = before.services
      .filter(({ Spec }) => isJob(Spec) && isDefinedBy(current, Spec))
      .map(({ Spec }) => shortName(Spec))
      .filter((name) => named(plan, 'unchanged').includes(name));
    const definitions = Object.entries(file.services)
      .filter(([name]) => !finished.includes(name))
      .map(([name, { deploy }]) => [name, deploy.labels[DEFINITION_LABEL]] as const);
    const { healthyMs, verdictBy: deadline } = this.#options;
    const watch = new DeploymentWatch(before, new Map(definitions), {
      healthyMs,
      now: ws.ports.now(),
      changed: named(plan, 'create', 'update'),
    });
    return {
      copy: () => withVolumeAccess(ws, (access) => carryData(ws, access, data.carries), swarm),
      label: async () => {
        for (const [node, pins] of Map.groupBy(plan.pins, (pin) => pin.node)) {
          const volumes = pins.map(({ volume }) => volume);
          await setHome(swarm, volumes, node, 'chosen');
          // Swarm would stop a running task whose node does not have the label yet.
          await awaitPins(swarm, volumes, node, { timeoutMs: LABEL_MS, signal: ws.signal });
        }
      },
      deploy: async ({ on }) => {
        try {
          await createObjects(swarm, stack, objects);
          // The client updates every service in the file, and an update runs a job again.
          const changed = { ...data.file, services: pick(data.file.services, on) as StackFile['services'] };
          await ws.during('change', `deploying ${on.join(', ')}`, null, () =>
            dockerStackDeploy(ws, swarm, stack, changed),
          );
        } catch (error) {
          throw await this.#fail(release, [failureIn(error).message]);
        }
      },
      verify: async () => {
        const { services, problems } = await awaitStack(ws, swarm, stack, watch, {
          deadline,
          title: 'waiting for services',
        });
        if (problems.length > 0) throw await this.#fail(release, problems);
        await labelOneTime(ws, swarm, watch.finished, named(plan, 'create', 'update'));
        this.#services = services;
      },
      prune: async ({ on }) => {
        for (const { ID } of this.#services.filter(({ Spec }) => on.includes(shortName(Spec))))
          await swarm.engine({ method: 'DELETE', path: `/services/${ID}` });
      },
    };
  }

  /** Rolls back if that is wanted, and returns the error that ends the command. */
  async #fail(release: Release | null, problems: readonly string[]): Promise<BeltError> {
    const { stack } = this.#request;
    const outcome =
      release === null
        ? 'Nothing was changed.'
        : await this.#rollBack(release).catch((error: unknown) => {
            if (this.#ws.signal.reason?.name !== 'TimeoutError') this.#ws.signal.throwIfAborted();
            return `The rollback failed: ${error instanceof Error ? error.message : error}. Rerun the command to finish it.`;
          });
    const title = release === null ? `Stack ${stack} is not healthy` : `Failed to deploy stack ${stack}`;
    const message = `${title}:${problems.map((problem) => `\n  ${problem}`).join('')}\n${outcome}`;
    const isLeft = release === null || !this.#options.rollback;
    return new BeltError('failed', message, {
      hint: isLeft ? cmd`belt stack ps ${stack}` : cmd`belt stack history ${stack}`,
    });
  }

  async #rollBack(release: Release): Promise<string> {
    const [ws, swarm, { stack }, { rollback, endBy: deadline }] = [this.#ws, this.#swarm, this.#request, this.#options];
    if (!rollback) {
      await finishRelease(swarm, release, 'failed');
      return 'The stack was not rolled back (--no-rollback).';
    }
    const watch = await undoRelease(ws, swarm, release, await observeStack(swarm, stack, new Set()));
    await finishRelease(swarm, release, 'rolled back');
    const { problems } = await awaitStack(ws, swarm, stack, watch, { deadline, title: 'rolling back' });
    await this.#cleanUp();
    if (problems.length > 0)
      return `Rolled back, but the earlier services are not healthy yet:${problems.map((problem) => `\n  ${problem}`).join('')}`;
    const current = this.#planned.releases.findLast(({ status }) => status === 'deployed');
    if (current !== undefined) return `Rolled back to release ${current.number}.`;
    return Object.values(release.undo).some((spec) => spec !== null)
      ? 'Rolled back.'
      : 'Rolled back by removing the new services. Volumes were kept.';
  }

  /** A failure here changes no verdict, and the next deployment tries again. */
  async #cleanUp(): Promise<void> {
    const [ws, swarm, { stack }] = [this.#ws, this.#swarm, this.#request];
    try {
      await pruneReleases(swarm, stack, await readReleases(swarm, stack));
      await pruneStoredImages(ws, swarm, { automatic: true, dryRun: false });
    } catch (error) {
      ws.tell(
        'left_behind',
        `Failed to remove old releases of stack ${stack}: ${error instanceof Error ? error.message : error}`,
      );
    }
  }
}
