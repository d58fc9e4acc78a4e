/** Deploys a release of a stack. `belt stack deploy` and `belt stack rollback` both end here. */
import { BeltError, cmd, failureIn } from '../../errors.ts';
import { extended, extensionOf, mapValues, type Need } from '../../planning/stacks/compose.ts';
import { settingsOf } from '../../planning/stacks/diff.ts';
import {
  DEFINITION_LABEL,
  FAILED_DEFINITION,
  type LiveService,
  referencesOf,
  shortName,
} from '../../planning/stacks/live.ts';
import { DeploymentWatch } from '../../planning/stacks/verdict.ts';
import type { Actions } from '../../planning/steps/step.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { createObjects, pruneReleases } from '../../swarm/stacks/objects.ts';
import { observeStack } from '../../swarm/stacks/read-stack.ts';
import { createRelease, finishRelease, readReleases } from '../../swarm/stacks/releases.ts';
import type { DeployedServices, Release } from '../../swarm-agent/protocol/releases.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { pruneStoredImages } from '../images/prune-images.ts';
import { awaitStack, undoRelease } from './await-stack.ts';
import { isDefinedBy, named, type PlannedRelease, planRelease, type StackPlan } from './plan-release.ts';
import { shortDigest } from './stack-file.ts';
import { withVolumeAccess } from '../volumes/volume-access.ts';
import { carryData } from '../volumes/anonymous-data.ts';
import { pinVolumes, withData } from './release-data.ts';
import { isJob } from '../../planning/docker/objects.ts';
import { labelOneTime } from './exited-tasks.ts';
import { withJournalEntry } from '../../swarm/records/journal.ts';
import { isCronjob, isIdle, withCompletions } from '../../planning/docker/jobs.ts';
import { hasCompleted } from '../../planning/docker/health.ts';
import { fileOfSpecs } from '../../planning/stacks/compare.ts';
import { isHeldBack } from '../../planning/stacks/rollout.ts';
import { updateService } from '../../swarm/services/service-update.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import { ServiceWriter } from './apply-services.ts';
import { restoreMembers } from './balanced-rollout.ts';
import type { Deadline } from './deadline.ts';
import { ensureScheduler } from './ensure-scheduler.ts';
import { awaitJobs, JobsRunning, runningJobs } from './long-jobs.ts';
import type { ReleaseRequest } from './release-request.ts';
import { isDeepStrictEqual } from 'node:util';
import { awaitCapacity, hasScalingGroups, CAPACITY_WAITS_MAX, CapacityNeeded } from './missing-capacity.ts';
import { endDataRestores } from '../../swarm/records/restores.ts';
import { type PublishedPort, publishedPorts } from '../../swarm/stacks/published-ports.ts';
import type { DomainHealth } from '../../planning/domains/health.ts';
import { publishRoutes, planDomains, hasDomains, finishDomains, awaitRoutes } from './release-domains.ts';
import { describeDomainProblem } from '../domains/problems.ts';
import { isRouted } from '../../planning/stacks/routed.ts';
import type { DeployBuiltIn } from './install-proxy.ts';
import { collectBeforeRemoval } from '../logs/request-collection.ts';
import { planReleaseDisks, awaitDisks, applyReleaseDisks, DisksRequested } from './release-disks.ts';
import { checkServers } from './check-servers.ts';
import { confirmTakeover, finishTakeover, prepareTakeover, suspendProject, undoTakeover } from './run-takeover.ts';
import { completeListener } from '../../workspace/listener.ts';

export interface ReleaseOptions {
  readonly healthyMs: number;
  readonly rollback: boolean;
  /** Deploy although another program or container has a port, or the server has a route to a subnet. */
  readonly allowConflicts?: boolean | undefined;
  readonly deadline: Deadline;
  readonly deployBuiltIn: DeployBuiltIn;
  /** Called with the plan before anything is changed. */
  readonly onPlan: (plan: StackPlan) => void;
}

export interface Deployment extends StackPlan {
  /** The release that is deployed. Null for a dry run. */
  readonly release: number | null;
  /** The routes of `belt.domain`, with their health. */
  readonly domains?: readonly DomainHealth[];
  readonly ports: readonly PublishedPort[];
}

const tokenChecks = () => import('./check-release.ts');

/** Why a release gives up the lease for a while. */
type Pause = JobsRunning | CapacityNeeded | DisksRequested;
const isPause = (error: unknown): error is Pause =>
  error instanceof JobsRunning || error instanceof CapacityNeeded || error instanceof DisksRequested;

/**
 * Takes the lease, has `prepare` describe the release, and deploys it. Throws `failed` with the causes if a service does
 * not become healthy.
 */
export async function runRelease(
  unleased: Workspace,
  options: ReleaseOptions,
  prepare: (ws: Workspace, swarm: Swarm) => Promise<ReleaseRequest>,
): Promise<Deployment> {
  const { deadline } = options;
  const { dryRun = false } = unleased.choice;
  let request: ReleaseRequest | undefined;
  let shown: StackPlan | undefined;
  let capacityWaits = CAPACITY_WAITS_MAX;
  const pass = (ws: Workspace, resumed: string | null): Promise<Deployment> =>
    withSwarm(ws, ws.cluster(), async (swarm) => {
      request ??= await prepare(ws, swarm);
      let planned = await planRelease(ws, swarm, request, dryRun, resumed);
      const disks = await planReleaseDisks(ws, swarm, planned);
      const proxy = await planDomains(ws, swarm, planned);
      // Only an operator can confirm what exceeds the token that wrote the release.
      for (const grant of ws.choice.grant === undefined ? [] : [ws.choice.grant, request.grant])
        if (grant !== undefined) await (await tokenChecks()).checkRelease(ws, swarm, planned, grant);
      if (shown === undefined) {
        await checkServers(ws, swarm, planned, { allowConflicts: options.allowConflicts === true });
        shown = { ...planned.plan, steps: [...(disks?.steps ?? []), ...(proxy?.steps ?? []), ...planned.plan.steps] };
        options.onPlan(shown);
        if (request.grant !== undefined && ws.choice.grant === undefined)
          await (await tokenChecks()).confirmTokenRelease(ws, swarm, planned, { grant: request.grant, dryRun });
        await confirmReplacement(ws, planned, dryRun);
        if (planned.takeover !== null && !dryRun) await confirmTakeover(ws, planned.takeover);
        if (!request.isRollback) await ensureScheduler(ws, request.file, dryRun);
      }
      if (dryRun) return { ...shown, release: null, ports: [], domains: [] };

      if (disks !== null) {
        await deadline.excluding(() => applyReleaseDisks(ws, swarm, disks, resumed));
        // A move onto a disk has restarted services. The plan's warnings were already printed.
        const quiet = ws.with({}, { listener: { ...completeListener(ws.listener), tell: () => undefined } });
        planned = await planRelease(quiet, swarm, request, dryRun, resumed);
      }
      if (proxy !== null) {
        const { installProxy } = await import('./install-proxy.ts');
        await deadline.excluding(() => installProxy(ws, swarm, proxy, options.deployBuiltIn));
      }
      if (planned.takeover !== null)
        await prepareTakeover(ws, swarm, planned.takeover, { rendered: planned.rendered, rollback: options.rollback });
      return {
        ...shown,
        ...(await new ReleaseRun(ws, swarm, options, planned).run(resumed !== null, capacityWaits > 0)),
      };
    });
  if (dryRun) return pass(unleased, null);
  for (let waited: Pause | undefined; ; ) {
    try {
      const lease = waited && { waitMs: deadline.verdictBy - performance.now() };
      const done = await withLease(unleased, (ws) => pass(ws, waited?.release ?? null), lease);
      return { ...done, domains: await finishDomains(unleased, done.stack, done.domains ?? [], deadline) };
    } catch (error) {
      if (!isPause(error)) throw error;
      waited = error;
    }
    const stack = request?.stack ?? '';
    if (waited instanceof DisksRequested) {
      const requested = waited;
      await deadline.excluding(() => awaitDisks(unleased, requested));
      continue;
    }
    if (waited instanceof CapacityNeeded) {
      // Without capacity, the next pass fails with Docker's reason and rolls back.
      capacityWaits = (await awaitCapacity(unleased, stack, deadline, options.healthyMs)) ? capacityWaits - 1 : 0;
      continue;
    }
    if (await awaitJobs(unleased, stack, waited.jobs, deadline)) continue;
    const job = `${stack}_${waited.jobs[0]}`;
    throw new BeltError(
      'failed',
      `Timed out waiting for job ${job}. It keeps running, and the services that wait for it are unchanged.`,
      {
        hint: {
          commands: [cmd`belt service logs ${job}`],
          text: 'Rerun the command to resume. To stop the job, remove its service.',
        },
      },
    );
  }
}

/** Compose files in one directory all get that directory's name, so one application could remove another. */
async function confirmReplacement(
  ws: Workspace,
  { request, plan, before }: PlannedRelease,
  dryRun: boolean,
): Promise<void> {
  const removed = named(plan, 'remove');
  if (!request.isNameImplied || removed.length === 0 || removed.length < before.services.length) return;
  const message = `This removes every service of stack ${plan.stack} (${removed.join(', ')}). To deploy another application, specify its own name: belt deploy STACK.`;
  if (dryRun) ws.tell('stack_warning', message);
  else await ws.ask({ code: 'destroy', message: `${message} Replace the stack?`, default: false });
}

/** Whether the operator has ended the command. The time limit leaves room for a rollback. */
const isInterrupted = ({ signal }: Workspace): boolean => signal.aborted && signal.reason?.name !== 'TimeoutError';

const deployedOf = (services: readonly LiveService[]): DeployedServices =>
  Object.fromEntries(
    services.map(({ Spec }) => [
      shortName(Spec),
      { image: Spec.TaskTemplate.ContainerSpec.Image, settings: shortDigest(settingsOf(Spec)) },
    ]),
  );

class ReleaseRun {
  readonly #ws: Workspace;
  readonly #swarm: Swarm;
  readonly #request: ReleaseRequest;
  readonly #options: ReleaseOptions;
  readonly #planned: PlannedRelease;
  /** The last successful release. */
  #current: Release | undefined;
  #services: readonly LiveService[] = [];
  #domains: readonly DomainHealth[] = [];
  #mayGrow = false;
  /** Set from the first change of a takeover until its failure is handled. */
  #isProjectStopped = false;

  constructor(ws: Workspace, swarm: Swarm, options: ReleaseOptions, planned: PlannedRelease) {
    [this.#ws, this.#swarm, this.#request, this.#options, this.#planned] = [
      ws,
      swarm,
      planned.request,
      options,
      planned,
    ];
    this.#current = planned.releases.findLast(({ status }) => status === 'deployed');
  }

  /** `continues`: the last release is this command's own. `mayGrow`: it may still wait for machines. */
  async run(continues: boolean, mayGrow: boolean): Promise<Pick<Deployment, 'release' | 'ports' | 'domains'>> {
    this.#mayGrow = mayGrow;
    const [swarm, { plan, data, releases }, { healthyMs, deadline }] = [this.#swarm, this.#planned, this.#options];
    const isChange = named(plan, 'create', 'update', 'remove').length > 0;
    if (isChange && performance.now() + healthyMs > deadline.verdictBy)
      throw new BeltError(
        'failed',
        `Too little of --timeout is left to verify the deployment.${continues ? '' : ' No service was changed.'}`,
        {
          hint: { rerun: true, text: 'Rerun the command. Images that were built or uploaded are reused.' },
        },
      );
    const { abandoned, takeover } = this.#planned;
    if (abandoned.length > 0) await endDataRestores(swarm, ({ volume }) => abandoned.includes(volume));

    const last = releases.at(-1) ?? (await this.#recordExisting());
    const current = this.#current;
    const isSettled = !isChange && current !== undefined && (last === current || last?.status === 'rolled back');
    const isCovered =
      continues &&
      this.#trusts(last) &&
      data.carries.length === 0 &&
      named(plan, 'create', 'update').every((name) => Object.hasOwn(last?.undo ?? {}, name));
    const release = isSettled ? null : isCovered && last ? last : await this.#begin(last);
    const command = `release ${release?.number ?? current?.number}: ${release?.description ?? 'pin volumes'}`;
    const entry = { action: 'stack deploy', subject: [plan.stack], keeps: {}, command };
    const execute = (): Promise<Pause | null> => this.#execute(release);
    const waiting = await (release === null && plan.pins.length === 0
      ? execute()
      : withJournalEntry(swarm, entry, execute));
    if (waiting !== null) throw waiting;
    const services = this.#services.filter(({ Spec }) => !named(plan, 'remove').includes(shortName(Spec)));
    if (release !== null) {
      await finishRelease(swarm, release, 'deployed', deployedOf(services));
      if (takeover !== null) await finishTakeover(this.#ws, swarm, takeover);
      await this.#cleanUp();
    }
    const ports = await publishedPorts(swarm, services);
    return { release: (release ?? current)?.number ?? null, ports, domains: this.#domains };
  }

  /** A pause is returned, so that the journal does not record it as a failure. */
  async #execute(release: Release | null): Promise<Pause | null> {
    const { plan, rollouts, before } = this.#planned;
    // A rollout that was killed may have left a node out of its balancer.
    let mayLackMembers = before.services.some(({ Spec }) => isHeldBack(Spec));
    try {
      await runPlan(this.#ws, {
        steps: plan.steps,
        actions: this.#actions(release),
        managers: null,
        journal: 'caller',
      });
      return null;
    } catch (error) {
      if (isPause(error)) return error;
      mayLackMembers ||= [...rollouts.values()].some(({ isHeld }) => isHeld);
      // The Compose project is stopped, so every kind of failure must start it again.
      if (this.#isProjectStopped && !isInterrupted(this.#ws))
        throw await this.#fail(release, [failureIn(error).message]);
      throw error;
    } finally {
      if (mayLackMembers) await restoreMembers(this.#ws);
      if (hasDomains(this.#request.file) || before.services.some(({ Spec }) => isRouted(Spec)))
        await publishRoutes(this.#ws, this.#swarm);
    }
  }

  /** What a token has stored for undoing a release must not be applied with more rights than that token has. */
  #trusts(release: Release | undefined): boolean {
    return release?.grant === undefined || isDeepStrictEqual(release.grant, this.#ws.choice.grant);
  }

  #header(number: number) {
    const ws = this.#ws;
    return {
      version: 1,
      number,
      createdAt: new Date(ws.ports.now()).toISOString(),
      by: ownCertificate(ws.cluster().files).name,
    } as const;
  }

  /** Stores a stack that belt did not deploy as its first release, so that it can be rolled back to. */
  async #recordExisting(): Promise<Release | undefined> {
    const { services } = this.#planned.before;
    if (services.length === 0) return undefined;
    const content = {
      ...this.#header(1),
      description: 'the stack as belt found it',
      file: fileOfSpecs(services.map(({ Spec }) => Spec)),
      undo: {},
    };
    this.#current = await createRelease(this.#swarm, this.#request.stack, content, deployedOf(services));
    return this.#current;
  }

  /** Records the release before anything changes, with what is needed to undo it. */
  async #begin(last: Release | undefined): Promise<Release> {
    const [swarm, { stack, file, description }, { plan, data, before, rendered }] = [
      this.#swarm,
      this.#request,
      this.#planned,
    ];
    const specs = new Map(before.services.map(({ Spec }) => [shortName(Spec), Spec]));
    const own = named(plan, 'create', 'update').map((name) => [name, specs.get(name) ?? null] as const);
    // After an interrupted deployment, the state to go back to is the one before that deployment.
    const earlier = {
      ...Object.fromEntries(own),
      ...(last?.status === 'deploying' && this.#trusts(last) && last.undo),
    };
    const undo = mapValues(earlier, (spec) => spec && withData(spec, data));
    const changes = plan.changes
      .filter(({ change }) => change !== 'unchanged')
      .map(({ change, service }) => `${change} ${service}`);
    const services = mapValues(file.services, (service, name) => {
      const spec = specs.get(name);
      return spec === undefined || DEFINITION_LABEL in spec.Labels || rendered.services.has(name)
        ? service
        : extended(service, { spec });
    });
    const release = await createRelease(swarm, stack, {
      ...this.#header((last?.number ?? 0) + 1),
      description: description ?? (changes.join(', ') || `resume release ${last?.number ?? 0}`),
      file: { ...file, services },
      undo,
      commit: this.#request.commit,
      grant: this.#request.grant,
    });
    if (last?.status === 'deploying') await finishRelease(swarm, last, 'interrupted');
    return release;
  }

  #watch(release: Release | null): DeploymentWatch {
    const { request, plan, before, waves, rendered } = this.#planned;
    const definitions = Object.entries(request.file.services).flatMap(([name, service]) => {
      const spec =
        rendered.services.get(name)?.spec ?? before.services.find(({ Spec }) => shortName(Spec) === name)?.Spec;
      if (spec === undefined || extensionOf(service).role === 'scheduled' || isCronjob(spec.Labels)) return [];
      // The tasks of a job that succeeded in an earlier release may be gone from Docker's history.
      const isEarlier = isDefinedBy(this.#current, spec) || !(DEFINITION_LABEL in spec.Labels);
      if (isJob(spec) && isEarlier && !waves.some(({ services }) => services.includes(name))) return [];
      return [[name, spec.Labels[DEFINITION_LABEL]] as const];
    });
    const options = {
      healthyMs: this.#options.healthyMs,
      now: this.#ws.ports.now(),
      changed: named(plan, 'create', 'update'),
      // An interrupted run of this release may have changed the others.
      mayLabel: [...named(plan, 'create', 'update'), ...Object.keys(release?.undo ?? {})],
    };
    return new DeploymentWatch(before, new Map(definitions), options);
  }

  #actions(release: Release | null): Actions {
    const [ws, swarm, { stack, file, objects }, { plan, data, waves, releases, before }] = [
      this.#ws,
      this.#swarm,
      this.#request,
      this.#planned,
    ];
    const [watch, writer, { deadline }] = [
      this.#watch(release),
      new ServiceWriter(ws, swarm, this.#planned),
      this.#options,
    ];
    const isResumed = releases.at(-1)?.status === 'deploying';
    const migrations = new Set(
      waves.flatMap(({ services }) => services).filter((name) => extensionOf(file.services[name]).role === 'migration'),
    );
    const awaitNeeds = async (needs: ReadonlyMap<string, Need>): Promise<void> => {
      if (needs.size === 0) return;
      const title = `waiting for ${[...needs.keys()].join(', ')}`;
      const { services, problems, running, lacksCapacity } = await awaitStack(ws, swarm, stack, watch, {
        deadline: deadline.verdictBy,
        title,
        needs,
        isResumed,
      });
      if (running !== undefined) throw new JobsRunning(running, release?.id ?? null);
      if (problems.length > 0) throw await this.#fail(release, problems, lacksCapacity);
      // Swarm would run a completed job again if its task left the history, for example with its node.
      for (const { ID, Spec } of services)
        if (
          needs.get(shortName(Spec)) === 'completed' &&
          migrations.delete(shortName(Spec)) &&
          Spec.Mode.ReplicatedJob &&
          !isIdle(Spec)
        )
          await updateService(swarm, ID, (spec) => withCompletions(spec, 0));
    };
    return {
      suspend: async () => {
        const { takeover } = this.#planned;
        this.#isProjectStopped = true;
        if (takeover !== null) await suspendProject(ws, swarm, takeover);
      },
      copy: () => withVolumeAccess(ws, (access) => carryData(ws, access, data.carries), swarm),
      label: () => pinVolumes(ws, swarm, plan.pins),
      deploy: async ({ on }) => {
        const wave = waves.find(({ services }) => services[0] === on[0]);
        const waits = (name: string): boolean => !on.includes(name) || wave?.needs.size !== 0;
        // If such a task restarted while its wave waits, it would get an empty anonymous volume.
        if (wave === waves[0])
          for (const { ID, Spec } of before.services)
            if (
              data.carries.some(
                ({ service }) => service === shortName(Spec) && service in file.services && waits(service),
              )
            )
              await updateService(swarm, ID, () => withData(Spec, data));
        await awaitNeeds(wave?.needs ?? new Map());
        try {
          if (wave === waves[0]) await createObjects(swarm, stack, objects);
          await ws.during('change', `deploying ${on.join(', ')}`, null, () => writer.write(on, deadline));
        } catch (error) {
          throw await this.#fail(release, [failureIn(error).message]);
        }
      },
      verify: async () => {
        await awaitNeeds(new Map([...migrations].map((name) => [name, 'completed'])));
        const mounted = before.services.flatMap(({ Spec }) => referencesOf(Spec).map(({ name }) => name));
        const [{ services, problems, lacksCapacity }] = await Promise.all([
          awaitStack(ws, swarm, stack, watch, {
            deadline: deadline.verdictBy,
            title: 'waiting for services',
            isResumed,
            known: plan.steps.length === 1 ? this.#planned : undefined,
          }),
          // New labels of a config or secret change no service.
          waves.length === 0 &&
            createObjects(
              swarm,
              stack,
              objects.filter(({ name }) => mounted.includes(name)),
            ),
        ]);
        if (problems.length > 0) throw await this.#fail(release, problems, lacksCapacity);

        this.#domains = await awaitRoutes(ws, swarm, this.#planned, deadline);
        const unanswered = this.#domains.filter(({ status }) => status === 'unreachable');
        if (unanswered.length > 0) throw await this.#fail(release, unanswered.map(describeDomainProblem));

        await labelOneTime(swarm, watch.finished);
        this.#services = services;
      },
      prune: async ({ on }) => {
        await collectBeforeRemoval(ws, swarm, { limitMs: (deadline.endBy - performance.now()) / 2 });
        for (const { ID } of this.#services.filter(({ Spec }) => on.includes(shortName(Spec))))
          await swarm.engine({ method: 'DELETE', path: `/services/${ID}` });
      },
    };
  }

  /** Rolls back if that is wanted, and returns the error that ends the command, unless a group may grow. */
  async #fail(
    release: Release | null,
    problems: readonly string[],
    lacksCapacity = false,
  ): Promise<BeltError | CapacityNeeded> {
    if (lacksCapacity && this.#mayGrow && (await hasScalingGroups(this.#swarm)))
      return new CapacityNeeded(release?.id ?? null);
    const { stack } = this.#request;
    this.#isProjectStopped = false;
    const outcome =
      release === null
        ? 'Nothing was changed.'
        : await this.#rollBack(release).catch((error: unknown) => {
            if (isInterrupted(this.#ws)) this.#ws.signal.throwIfAborted();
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
    const [ws, swarm, { stack }, { rollback, deadline }] = [this.#ws, this.#swarm, this.#request, this.#options];
    const { takeover } = this.#planned;
    if (takeover !== null && rollback) {
      await undoTakeover(ws, takeover, release);
      return `Compose project ${stack} runs again on ${takeover.node}.`;
    }

    const observed = await observeStack(swarm, stack, new Set());
    if (!rollback) {
      // A failed migration keeps its log, but Swarm must not retry it. The next deployment finds it changed.
      for (const service of observed.services) {
        const name = shortName(service.Spec);
        const isOwn =
          extensionOf(release.file.services[name]).role === 'migration' && Object.hasOwn(release.undo, name);
        if (
          isOwn &&
          service.Spec.Mode.ReplicatedJob &&
          !hasCompleted(service) &&
          runningJobs(observed, [name]).length === 0
        )
          await updateService(swarm, service.ID, (spec) => ({
            ...withCompletions(spec, 0),
            Labels: { ...spec.Labels, [DEFINITION_LABEL]: FAILED_DEFINITION },
          }));
      }
      await finishRelease(swarm, release, 'failed');
      const remedy = takeover === null ? '' : ` To start the Compose project again, run: belt stack rm ${stack}`;
      return `The stack was not rolled back (--no-rollback).${remedy}`;
    }
    const watch = await undoRelease(ws, swarm, release, observed, deadline);
    await finishRelease(swarm, release, 'rolled back');
    const { problems } = await awaitStack(ws, swarm, stack, watch, { deadline: deadline.endBy, title: 'rolling back' });
    await this.#cleanUp();
    if (problems.length > 0)
      return `Rolled back, but the earlier services are not healthy yet:${problems.map((problem) => `\n  ${problem}`).join('')}`;
    if (this.#current !== undefined) return `Rolled back to release ${this.#current.number}.`;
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
