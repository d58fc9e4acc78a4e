/** What the phases of a release do, and the state that they share. `release-phases.ts` has their order. */
import { eachOf } from '../../concurrency/fan-out.ts';
import { failureIn } from '../../errors.ts';
import { isUpdating } from '../../planning/docker/health.ts';
import { isCronjob, isIdle, withCompletions } from '../../planning/docker/jobs.ts';
import { isJob } from '../../planning/docker/objects.ts';
import { extensionOf, type Need } from '../../planning/stacks/compose.ts';
import { DEFINITION_LABEL, type LiveService, referencesOf, shortName } from '../../planning/stacks/live.ts';
import { currentRelease, isDefinedBy, named } from '../../planning/stacks/release-changes.ts';
import { longestStopMs, requiredUpdateMs } from '../../planning/stacks/required-waits.ts';
import { DeploymentWatch } from '../../planning/stacks/verdict.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { updateService } from '../../swarm/services/service-update.ts';
import { createObjects } from '../../swarm/stacks/objects.ts';
import type { Release } from '../../swarm-agent/protocol/releases.ts';
import type { Deadline } from '../../workspace/deadline.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { beforeRemoval } from '../declaration/kind-hooks.ts';
import { carryData } from '../volumes/anonymous-data.ts';
import { withVolumeAccess } from '../volumes/volume-access.ts';
import { ServiceWriter } from './apply-services.ts';
import { awaitStack, type StackResult } from './await-stack.ts';
import { labelOneTime } from './exited-tasks.ts';
import { pauseForJobs } from './long-jobs.ts';
import type { PlannedRelease } from './plan-release.ts';
import { pinVolumes, withData } from './release-data.ts';
import { suspendProject } from './run-takeover.ts';
import { stopServices } from './stop-services.ts';
import { createDirectories } from './node-paths.ts';
import { keepUnplannedVolumes } from './unplanned-volumes.ts';
import type { Outage } from '../declaration/release-kind.ts';

/** The services did not become healthy, so the release is rolled back. */
export class Unhealthy extends Error {
  readonly problems: readonly string[];
  /** The only problem is that Docker finds no node for some tasks. */
  readonly lacksCapacity: boolean;
  /** The services whose log may show the cause. */
  readonly failing: readonly string[];

  constructor({
    problems,
    lacksCapacity = false,
    failing = [],
  }: Pick<StackResult, 'problems' | 'lacksCapacity' | 'failing'>) {
    super(problems.join('\n'));
    this.problems = problems;
    this.lacksCapacity = lacksCapacity;
    this.failing = failing;
  }
}

/** The services run, but something that worked before the release now fails. A rollback may do more harm. */
export class Regression extends Unhealthy {
  /** The services that the release has already removed. */
  readonly pruned: readonly string[];

  constructor(outages: readonly Outage[], pruned: readonly string[]) {
    super({ problems: outages.map(({ problem }) => problem), failing: outages.map(({ service }) => service) });
    this.pruned = pruned;
  }
}

export interface RunOptions {
  readonly healthyMs: number;
  readonly deadline: Deadline;
  /** Null if the release changes no service, and so is not recorded. */
  readonly release: Release | null;
}

export class ReleaseRun {
  /** The services when they were found healthy. */
  services: readonly LiveService[] = [];
  /** Something that served has been stopped, so any failure must undo the release. */
  hasStopped = false;

  readonly #ws: Workspace;
  readonly #swarm: Swarm;
  readonly #planned: PlannedRelease;
  readonly #options: RunOptions;
  readonly #watch: DeploymentWatch;
  readonly #writer: ServiceWriter;
  #hasObjects = false;
  /** The migrations that this run has seen complete. */
  readonly #completed = new Set<string>();

  constructor(ws: Workspace, swarm: Swarm, planned: PlannedRelease, options: RunOptions) {
    this.#ws = ws;
    this.#swarm = swarm;
    this.#planned = planned;
    this.#options = options;
    this.#watch = watchOf(planned, options, ws.ports.now());
    this.#writer = new ServiceWriter(ws, swarm, planned);

    // An interrupted deployment has started these updates.
    const updating = planned.before.services.filter(isUpdating);
    options.deadline.extend(Math.max(0, ...updating.map((service) => requiredUpdateMs(service, service.Spec))));
  }

  async stopProject(): Promise<void> {
    const { takeover } = this.#planned;
    this.hasStopped = true;
    if (takeover === null) return;

    for (const { stopSeconds } of takeover.containers) this.#options.deadline.extend(Math.max(0, stopSeconds) * 1000);
    await suspendProject(this.#ws, this.#swarm, takeover);
  }

  carryData(): Promise<void> {
    const { carries } = this.#planned.data;
    return withVolumeAccess(this.#ws, (access) => carryData(this.#ws, access, carries), this.#swarm);
  }

  pinVolumes(): Promise<void> {
    return pinVolumes(this.#ws, this.#swarm, this.#planned.data);
  }

  createDirectories(): Promise<void> {
    return createDirectories(this.#ws, this.#swarm, this.#planned.request.stack, this.#planned.data.directories);
  }

  /** If a task restarted while its wave waits, it would get an empty anonymous volume. */
  async remountWaiting(): Promise<void> {
    const { request, before, data, waves } = this.#planned;
    const [first] = waves;
    const startsAtOnce = first?.needs.size === 0 ? first.services : [];

    for (const { ID, Spec } of before.services) {
      const name = shortName(Spec);
      const waits = Object.hasOwn(request.file.services, name) && !startsAtOnce.includes(name);
      if (waits && data.carries.some(({ service }) => service === name))
        await updateService(this.#swarm, ID, () => withData(Spec, data));
    }
  }

  async vacate(): Promise<void> {
    this.hasStopped = true;
    for (const kind of this.#planned.kinds) await kind.vacate?.();
  }

  async awaitNeeds(needs: ReadonlyMap<string, Need>): Promise<void> {
    const open = new Map([...needs].filter(([name]) => !this.#completed.has(name)));
    if (open.size === 0) return;
    const { request, waves } = this.#planned;
    const { release, deadline } = this.#options;

    const { services, running } = await this.#await(`waiting for ${[...open.keys()].join(', ')}`, { needs: open });
    if (running !== undefined) throw pauseForJobs(request.stack, running, { release: release?.id ?? null, deadline });

    for (const { ID, Spec } of services) {
      const name = shortName(Spec);
      const isOwnMigration =
        extensionOf(request.file.services[name]).role === 'migration' &&
        waves.some((one) => one.services.includes(name));
      if (open.get(name) !== 'completed' || !isOwnMigration) continue;

      this.#completed.add(name);
      // Swarm would run a completed job again if its task left the history, for example with its node.
      if (Spec.Mode.ReplicatedJob && !isIdle(Spec))
        await updateService(this.#swarm, ID, (spec) => withCompletions(spec, 0));
    }
  }

  async stopReplaced(names: readonly string[]): Promise<void> {
    const services = this.#planned.before.services.filter(({ Spec }) => names.includes(shortName(Spec)));
    await this.#beforeRemoval();

    this.hasStopped = true;
    this.#options.deadline.extend(longestStopMs(services));
    await stopServices(this.#ws, this.#swarm, services, this.#options.deadline.verdictBy);
  }

  async deploy(names: readonly string[]): Promise<void> {
    const { stack, objects } = this.#planned.request;
    this.#options.deadline.extend(Math.max(0, ...names.map((name) => this.#updateMs(name))));

    try {
      if (!this.#hasObjects) await createObjects(this.#swarm, stack, objects);
      this.#hasObjects = true;
      const write = (): Promise<void> => this.#writer.write(names, this.#options.deadline);
      await this.#ws.during('change', `deploying ${names.join(', ')}`, null, write);
    } catch (error) {
      throw new Unhealthy({ problems: [failureIn(error).message] });
    }
  }

  async awaitServices(): Promise<void> {
    const { request, before, data, waves, takeover } = this.#planned;
    const isUntouched = waves.length + data.pins.length + data.carries.length === 0 && takeover === null;
    const mounted = before.services.flatMap(({ Spec }) => referencesOf(Spec).map(({ name }) => name));
    const relabelled = request.objects.filter(({ name }) => mounted.includes(name));

    const [{ services }] = await Promise.all([
      this.#await('waiting for services', { known: isUntouched ? this.#planned : undefined }),
      // New labels of a config or secret change no service.
      waves.length === 0 && createObjects(this.#swarm, request.stack, relabelled),
    ]);
    this.services = services;
    if (await keepUnplannedVolumes(this.#ws, this.#swarm, this.#planned, services))
      this.services = (await this.#await('waiting for services', {})).services;
  }

  async handOver(): Promise<void> {
    this.hasStopped = true;
    for (const kind of this.#planned.kinds) await kind.handOver?.(this.services);
    this.services = (await this.#await('waiting for services', {})).services;
  }

  async verifyKinds(): Promise<void> {
    for (const kind of this.#planned.kinds) {
      const problems = (await kind.verify?.()) ?? [];
      if (problems.length > 0) throw new Unhealthy({ problems });
    }
    await labelOneTime(this.#swarm, this.#watch.finished);
    await this.#refuseOutages([]);
    // The release is good, and a rerun finishes the rest.
    this.hasStopped = false;
  }

  async prune(): Promise<void> {
    const removed = named(this.#planned.changes, 'remove');
    await this.#beforeRemoval();

    await eachOf(
      this.services.filter(({ Spec }) => removed.includes(shortName(Spec))),
      ({ ID }) => this.#swarm.engine({ method: 'DELETE', path: `/services/${ID}` }),
    );
    this.services = this.services.filter(({ Spec }) => !removed.includes(shortName(Spec)));
    await this.#refuseOutages(removed);
  }

  #updateMs(name: string): number {
    const { before, rendered } = this.#planned;
    const live = before.services.find(({ Spec }) => shortName(Spec) === name);
    const wanted = rendered.services.get(name)?.spec;
    return wanted === undefined ? 0 : requiredUpdateMs(live, wanted);
  }

  async #refuseOutages(pruned: readonly string[]): Promise<void> {
    for (const kind of this.#planned.kinds) {
      const outages = (await kind.findOutages?.(pruned.length > 0 ? 'pruned' : 'verified')) ?? [];
      if (outages.length > 0) throw new Regression(outages, pruned);
    }
  }

  #beforeRemoval(): Promise<void> {
    return beforeRemoval(this.#ws, this.#swarm, { limitMs: (this.#options.deadline.endBy - performance.now()) / 2 });
  }

  async #await(title: string, wait: Pick<Parameters<typeof awaitStack>[4], 'needs' | 'known'>): Promise<StackResult> {
    const { request, releases } = this.#planned;
    const result = await awaitStack(this.#ws, this.#swarm, request.stack, this.#watch, {
      ...wait,
      title,
      deadline: this.#options.deadline.verdictBy,
      isResumed: releases.at(-1)?.status === 'deploying',
    });
    if (result.problems.length > 0) throw new Unhealthy(result);
    return result;
  }
}

function watchOf(planned: PlannedRelease, { healthyMs, release }: RunOptions, now: number): DeploymentWatch {
  const { request, changes, before, waves, rendered, releases } = planned;
  const definitions = new Map<string, string | undefined>();
  for (const [name, service] of Object.entries(request.file.services)) {
    const spec =
      rendered.services.get(name)?.spec ?? before.services.find(({ Spec }) => shortName(Spec) === name)?.Spec;
    if (spec === undefined || extensionOf(service).role === 'scheduled' || isCronjob(spec.Labels)) continue;

    // The tasks of a job that succeeded in an earlier release may be gone from Docker's history.
    const isEarlier = isDefinedBy(currentRelease(releases), spec) || !(DEFINITION_LABEL in spec.Labels);
    if (isJob(spec) && isEarlier && !waves.some(({ services }) => services.includes(name))) continue;
    definitions.set(name, spec.Labels[DEFINITION_LABEL]);
  }

  const changed = named(changes, 'create', 'update');
  // An interrupted run of this release may have changed the others.
  const mayLabel = [...changed, ...Object.keys(release?.undo ?? {})];
  return new DeploymentWatch(before, definitions, { healthyMs, now, changed, mayLabel });
}
