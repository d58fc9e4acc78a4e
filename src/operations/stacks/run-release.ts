/**
 * Deploys a release of a stack. `belt stack deploy` and `belt stack rollback` both end here.
 *
 * A pass takes the lease, plans (`plan-release.ts`), records the release, and runs its phases (`release-phases.ts`). A
 * long wait, such as that for a migration, ends the pass, so that healing and other operators can use the lease.
 */
import { BeltError, failureIn } from '../../errors.ts';
import type { ServiceChange } from '../../planning/stacks/diff.ts';
import type { Exposure } from '../../planning/stacks/exposure.ts';
import { named } from '../../planning/stacks/release-changes.ts';
import { isHeldBack } from '../../planning/stacks/rollout.ts';
import type { Step } from '../../planning/steps/step.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { withJournalEntry } from '../../swarm/records/journal.ts';
import { endDataRestores } from '../../swarm/records/restores.ts';
import { type PublishedPort, publishedPorts } from '../../swarm/stacks/published-ports.ts';
import { finishRelease } from '../../swarm/stacks/releases.ts';
import type { Deadline } from '../../workspace/deadline.ts';
import { completeListener } from '../../workspace/listener.ts';
import { readAgain, readAhead } from '../../workspace/read-ahead.ts';
import { runPlan, stepsOf } from '../../workspace/run-plan.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { DEPLOYMENT_WAIT_MS, withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { loadRollouts } from '../declaration/kind-hooks.ts';
import { ReleasePause, type ReleaseReport } from '../declaration/release-kind.ts';
import { confirmRelease, refuseRelease } from './confirm-release.ts';
import { CapacityWaits } from './missing-capacity.ts';
import { type Pass, type PlannedRelease, planRelease } from './plan-release.ts';
import { deployedOf, type RecordedRelease, recordRelease, removeOldReleases } from './record-release.ts';
import { releasePhases } from './release-phases.ts';
import { cleanupReads, describingReads, LEASE_READS, planningReads } from './release-reads.ts';
import type { ReleaseRequest } from './release-request.ts';
import { ReleaseRun, Unhealthy } from './release-run.ts';
import { finishTakeover, prepareTakeover } from './run-takeover.ts';
import { failRelease, isInterrupted } from './fail-release.ts';

export interface StackPlan {
  readonly stack: string;
  /** The Compose files that were read, and the source of the variables. */
  readonly sources: readonly string[];
  readonly changes: readonly ServiceChange[];
  /** The ports and URLs that start, move or stop. */
  readonly exposure: readonly Exposure[];
  /** The volumes that get a node. */
  readonly pins: readonly { readonly volume: string; readonly node: string }[];
  readonly steps: readonly Step[];
  /** The images that have a build, and that were used as they are on this computer. */
  readonly unbuilt: readonly string[];
}

export interface ReleaseOptions {
  readonly healthyMs: number;
  readonly rollback: boolean;
  /** Deploy although another program or container has a port, or the server has a route to a subnet. */
  readonly allowConflicts?: boolean | undefined;
  /** Only warn if a URL stops answering or returns errors. */
  readonly allowOutage?: boolean | undefined;
  readonly deadline: Deadline;
  /** Throws to refuse the planned release. */
  readonly check?: (planned: PlannedRelease) => void;
  /** Called with the plan before anything is changed. */
  readonly onPlan: (plan: StackPlan) => void;
}

export interface Deployment extends StackPlan, ReleaseReport {
  /** The release that is deployed. Null for a dry run. */
  readonly release: number | null;
  /** Whether this command has recorded that release. */
  readonly isNew: boolean;
  readonly ports: readonly PublishedPort[];
}

type Outcome = Pick<Deployment, 'release' | 'isNew' | 'ports'>;

function planOf(planned: PlannedRelease): StackPlan {
  const { request, changes, exposure, data, kinds } = planned;
  const { stack, sources = [], unbuilt = [] } = request;
  const steps = [...kinds.flatMap((kind) => kind.steps), ...stepsOf(releasePhases(planned))];
  return { stack, sources, changes, exposure, pins: data.pins, steps, unbuilt };
}

/**
 * Takes the lease, has `describe` return the release, and deploys it. Throws `failed` with the causes if a service does
 * not become healthy.
 */
export async function runRelease(
  unleased: Workspace,
  options: ReleaseOptions & { readonly stack: string },
  describe: (ws: Workspace, swarm: Swarm) => Promise<ReleaseRequest>,
): Promise<Deployment> {
  const { deadline, stack } = options;
  const readAll = (ws: Workspace): Promise<void> => readAhead(ws, [...describingReads(stack), ...planningReads(stack)]);
  const capacity = new CapacityWaits(deadline, options.healthyMs);
  let request: ReleaseRequest | undefined;
  let shown: StackPlan | undefined;

  const plan = async (ws: Workspace, swarm: Swarm, pass: Pass): Promise<[PlannedRelease, StackPlan]> => {
    request ??= await describe(ws, swarm);
    await readAgain(ws, planningReads(stack));
    const planned = await planRelease(ws, swarm, request, pass);
    if (shown === undefined) options.check?.(planned);
    await refuseRelease(ws, swarm, planned, { ...options, isFirstPass: shown === undefined });
    if (shown !== undefined) return [planned, shown];

    shown = planOf(planned);
    options.onPlan(shown);
    await confirmRelease(ws, swarm, planned);
    return [planned, shown];
  };

  if (unleased.choice.dryRun === true) {
    await readAll(unleased);
    const [, preview] = await withSwarm(unleased, unleased.cluster(), (swarm) =>
      plan(unleased, swarm, { deadline, resumed: null }),
    );
    return { ...preview, release: null, isNew: false, ports: [], domains: [] };
  }

  const runPass = (ws: Workspace, pass: Pass) =>
    withSwarm(ws, ws.cluster(), async (swarm) => {
      const [first, result] = await plan(ws, swarm, pass);
      const planned = await prepare(ws, swarm, first, { ...options, ...pass });
      const outcome = await deploy(ws, swarm, planned, { ...options, capacity, continues: pass.resumed !== null });
      return { kinds: planned.kinds, deployment: { ...result, ...outcome, domains: [] } };
    });

  for (let pause: ReleasePause | undefined; ; await pause.wait(unleased)) {
    const pass = { deadline, resumed: pause?.release ?? null, allowOutage: options.allowOutage };
    const leftMs = deadline.verdictBy - performance.now();
    const waitMs = pause === undefined ? Math.min(DEPLOYMENT_WAIT_MS, leftMs / 2) : leftMs;
    try {
      await readAgain(unleased, LEASE_READS);
      const lease = { waitMs, onAcquired: readAll };
      const { kinds, deployment } = await withLease(unleased, (ws) => runPass(ws, pass), lease);
      for (const kind of kinds) Object.assign(deployment, await kind.finish?.(unleased));
      return deployment;
    } catch (error) {
      if (!(error instanceof ReleasePause)) throw error;
      pause = error;
    }
  }
}

/** Provides what the services require, before the release is recorded. Returns the plan that applies afterwards. */
async function prepare(
  ws: Workspace,
  swarm: Swarm,
  first: PlannedRelease,
  options: ReleaseOptions & Pass,
): Promise<PlannedRelease> {
  let isOutdated = false;
  for (const kind of first.kinds) {
    // It may change machines and clouds without a call to an agent.
    if (kind.prepare !== undefined) ws.choice.link?.reads.end();
    const result = kind.prepare && (await options.deadline.excluding(kind.prepare));
    isOutdated ||= result === 'changed';
  }

  // The plan's warnings were already printed.
  const quiet = ws.with({}, { listener: { ...completeListener(ws.listener), tell: () => undefined } });
  const planned = isOutdated ? await planRelease(quiet, swarm, first.request, options) : first;

  const { takeover, rendered } = planned;
  if (takeover !== null) await prepareTakeover(ws, swarm, takeover, { rendered, rollback: options.rollback });
  return planned;
}

interface DeployOptions extends ReleaseOptions {
  readonly capacity: CapacityWaits;
  /** The last release is this command's own, from an earlier pass. */
  readonly continues: boolean;
}

function requireTime({ changes }: PlannedRelease, { healthyMs, deadline, continues }: DeployOptions): void {
  const isChange = named(changes, 'create', 'update', 'remove').length > 0;
  if (!isChange || performance.now() + healthyMs <= deadline.verdictBy) return;

  const message = `Too little of --timeout is left to verify the deployment.${continues ? '' : ' No service was changed.'}`;
  throw new BeltError('failed', message, {
    hint: { rerun: true, text: 'Rerun the command. Images that were built or uploaded are reused.' },
  });
}

async function deploy(ws: Workspace, swarm: Swarm, planned: PlannedRelease, options: DeployOptions): Promise<Outcome> {
  const { request, data, abandoned, takeover } = planned;
  requireTime(planned, options);
  if (abandoned.length > 0) await endDataRestores(swarm, ({ volume }) => abandoned.includes(volume));

  const recorded = await recordRelease(ws, swarm, planned, options);
  const { release, current } = recorded;
  const run = new ReleaseRun(ws, swarm, planned, { ...options, release });

  const why = `release ${(release ?? current)?.number}: ${release?.description ?? 'pin volumes'}`;
  const entry = { action: 'stack deploy', subject: [request.stack], keeps: {}, why };
  const execute = (): Promise<ReleasePause | null> => runPhases(ws, swarm, planned, { ...options, ...recorded, run });
  const pause = await (release === null && data.pins.length === 0
    ? execute()
    : withJournalEntry(swarm, entry, execute));
  if (pause !== null) throw pause;

  if (release !== null) {
    await finishRelease(swarm, release, 'deployed', deployedOf(run.services));
    if (takeover !== null) await finishTakeover(ws, swarm, takeover);
    await readAhead(ws, cleanupReads(request.stack));
    await removeOldReleases(ws, swarm, request.stack);
  }
  const ports = await publishedPorts(swarm, run.services);
  return { release: (release ?? current)?.number ?? null, isNew: release !== null, ports };
}

/** A pause is returned, so that the journal does not record it as a failure. */
async function runPhases(
  ws: Workspace,
  swarm: Swarm,
  planned: PlannedRelease,
  options: DeployOptions & RecordedRelease & { readonly run: ReleaseRun },
): Promise<ReleasePause | null> {
  const { request, rollouts, before, kinds } = planned;
  const { run, release, capacity } = options;
  // A rollout that was killed may have left a node out of service.
  let needsRepair = before.services.some(({ Spec }) => isHeldBack(Spec));
  try {
    await runPlan(ws, { phases: releasePhases(planned), context: run, managers: null, journal: 'caller' });
    return null;
  } catch (error) {
    if (error instanceof ReleasePause) return error;
    if (error instanceof Unhealthy && error.lacksCapacity && (await capacity.mayGrow(swarm)))
      return capacity.pause(request.stack, release?.id ?? null);

    needsRepair ||= [...rollouts.values()].some(({ isHeld }) => isHeld);
    const failed = { ...options, stack: request.stack, takeover: planned.takeover, kinds };
    if (error instanceof Unhealthy) throw await failRelease(ws, swarm, failed, error);
    if (!run.hasStopped || isInterrupted(ws)) throw error;
    throw await failRelease(ws, swarm, failed, new Unhealthy({ problems: [failureIn(error).message] }));
  } finally {
    if (needsRepair) await (await loadRollouts(ws)).repair(ws);
    for (const kind of kinds) await kind.settle?.();
  }
}
