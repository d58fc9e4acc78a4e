/** Undoes a release that has failed. `planning/stacks/undo.ts` decides the order. */
import { autoscaleLabels, withLiveReplicas } from '../../planning/autoscaling/labels.ts';
import { hasCompleted } from '../../planning/docker/health.ts';
import { isCronjob, runsOnce, withCompletions } from '../../planning/docker/jobs.ts';
import { hasSameRepository } from '../../planning/images/registry-login.ts';
import type { Takeover } from '../../planning/servers/takeover.ts';
import { extensionOf } from '../../planning/stacks/compose.ts';
import {
  canonical,
  DEFINITION_LABEL,
  FAILED_DEFINITION,
  type LiveService,
  type LiveSpec,
  shortName,
} from '../../planning/stacks/live.ts';
import { longestStopMs, requiredUpdateMs } from '../../planning/stacks/required-waits.ts';
import { heldBack, withOwnUpdateConfig } from '../../planning/stacks/rollout.ts';
import { succeeding } from '../../planning/stacks/specification.ts';
import { planUndo, type Restored } from '../../planning/stacks/undo.ts';
import { DeploymentWatch, type StackObservation } from '../../planning/stacks/verdict.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { updateService } from '../../swarm/services/service-update.ts';
import { observeStack } from '../../swarm/stacks/read-stack.ts';
import { finishRelease } from '../../swarm/stacks/releases.ts';
import type { Release } from '../../swarm-agent/protocol/releases.ts';
import type { Deadline } from '../../workspace/deadline.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { beforeRemoval, loadRollouts } from '../declaration/kind-hooks.ts';
import type { KindRelease } from '../declaration/release-kind.ts';
import { awaitStack } from './await-stack.ts';
import { runningJobs } from './long-jobs.ts';
import { removeOldReleases } from './record-release.ts';
import { optionalLogin } from './render-stack.ts';
import { undoTakeover } from './run-takeover.ts';
import { stopServices } from './stop-services.ts';

export interface FailedRelease {
  readonly release: Release;
  /** The last successful release. */
  readonly current: Release | undefined;
  readonly takeover: Takeover | null;
  readonly kinds: readonly KindRelease[];
  readonly deadline: Deadline;
}

/** For `--no-rollback`, or with the `obstacle` to a rollback. Returns the sentence that ends the error. */
export async function leaveFailed(
  swarm: Swarm,
  { release, takeover }: FailedRelease,
  obstacle: string | null,
): Promise<string> {
  const observed = await observeStack(swarm, release.stack, new Set());

  // A failed migration keeps its log, but Swarm must not retry it. The next deployment finds it changed.
  for (const service of observed.services) {
    const name = shortName(service.Spec);
    const isOwn = extensionOf(release.file.services[name]).role === 'migration' && Object.hasOwn(release.undo, name);
    const hasFailed =
      service.Spec.Mode.ReplicatedJob && !hasCompleted(service) && runningJobs(observed, [name]).length === 0;
    if (isOwn && hasFailed)
      await updateService(swarm, service.ID, (spec) => ({
        ...withCompletions(spec, 0),
        Labels: { ...spec.Labels, [DEFINITION_LABEL]: FAILED_DEFINITION },
      }));
  }
  await finishRelease(swarm, release, 'failed');
  if (obstacle !== null) return `The stack was not rolled back, because the release ${obstacle}.`;

  const remedy = takeover === null ? '' : ` To start the Compose project again, run: belt stack rm ${release.stack}`;
  return `The stack was not rolled back (--no-rollback).${remedy}`;
}

/** Returns the sentence that ends the error. */
export async function undoRelease(ws: Workspace, swarm: Swarm, failed: FailedRelease): Promise<string> {
  const { release, current, takeover } = failed;
  if (takeover !== null) {
    await undoTakeover(ws, takeover, release);
    return `Compose project ${release.stack} runs again on ${takeover.node}.`;
  }

  const earlier = Object.values(release.undo).filter((spec) => spec !== null);
  for (const kind of failed.kinds) await kind.beforeUndo?.(earlier);

  const problems = await restoreServices(ws, swarm, failed);
  await removeOldReleases(ws, swarm, release.stack);

  if (problems.length > 0)
    return `Rolled back, but the earlier services are not healthy yet:${problems.map((problem) => `\n  ${problem}`).join('')}`;
  if (current !== undefined) return `Rolled back to release ${current.number}.`;
  if (earlier.length > 0) return 'Rolled back.';
  return 'Rolled back by removing the new services. Volumes were kept.';
}

/** Gives the changed services their earlier specifications, and removes the new ones. Returns what is still unhealthy. */
async function restoreServices(
  ws: Workspace,
  swarm: Swarm,
  { release, current, deadline }: FailedRelease,
): Promise<readonly string[]> {
  const { stack, undo, file } = release;
  const before = await observeStack(swarm, stack, new Set());
  const oneTime = before.services.filter(({ Spec }) => runsOnce(Spec)).map(({ Spec }) => shortName(Spec));
  const running = runningJobs(before, oneTime);
  const plan = planUndo({ live: before.services, undo, failed: file, previous: current?.file, running });

  const watched = plan.waves.flatMap(({ services }) => services).filter(({ earlier }) => !isCronjob(earlier.Labels));
  const definitions = new Map(watched.map(({ earlier }) => [shortName(earlier), earlier.Labels[DEFINITION_LABEL]]));
  const watch = new DeploymentWatch(before, definitions, {
    healthyMs: 0,
    now: ws.ports.now(),
    changed: [...definitions.keys()],
  });
  // No wait but the last may use up the time of the changes that follow it.
  const halfway = (): number => (performance.now() + deadline.endBy) / 2;
  const remove = async (services: readonly LiveService[]): Promise<void> => {
    for (const { ID } of services) await swarm.engine({ method: 'DELETE', path: `/services/${ID}` });
  };

  for (const { Spec } of plan.spared)
    ws.tell('stack_warning', `Job ${Spec.Name} keeps running, because a rollback would stop it halfway`);
  for (const { service, earlier } of plan.jobs) {
    const login = await loginForUndo(ws, service.Spec, earlier);
    await updateService(swarm, service.ID, (live) => succeeding(earlier, live, ws.ports.now()), login);
  }

  // The log explains the failure, but most of the remaining time belongs to the rollback.
  if (plan.dropped.length + plan.successors.length + plan.removed.length > 0)
    await beforeRemoval(ws, swarm, { limitMs: Math.min(deadline.reserveMs, deadline.endBy - performance.now()) / 4 });
  await remove(plan.dropped);
  deadline.extend(longestStopMs(plan.successors));
  if (plan.successors.length > 0) await stopServices(ws, swarm, plan.successors, deadline.endBy);

  for (const { needs, services } of plan.waves) {
    const wait = {
      title: `rolling back ${needs.join(', ')}`,
      needs: new Map(needs.map((name) => [name, 'healthy'] as const)),
    };
    if (needs.length > 0) await awaitStack(ws, swarm, stack, watch, { ...wait, deadline: halfway() });

    deadline.extend(Math.max(0, ...services.map((restored) => requiredUndoMs(restored))));
    for (const restored of services) await restoreService(ws, swarm, restored, { before, deadline });
  }

  const added = [...plan.successors, ...plan.removed];
  if (added.length > 0 && definitions.size > 0)
    await awaitStack(ws, swarm, stack, watch, { title: 'restoring the services', deadline: halfway() });
  await remove(added);
  await finishRelease(swarm, release, 'rolled back');

  return (await awaitStack(ws, swarm, stack, watch, { title: 'rolling back', deadline: deadline.endBy })).problems;
}

/** A task of the earlier release may still be stopping. The sum is doubled, because a wait gets half of the time left. */
const requiredUndoMs = ({ service, earlier }: Restored): number =>
  2 * (longestStopMs([{ Spec: earlier }]) + requiredUpdateMs(service, earlier));

async function restoreService(
  ws: Workspace,
  swarm: Swarm,
  { service, earlier }: Restored,
  { before, deadline }: { readonly before: StackObservation; readonly deadline: Deadline },
): Promise<void> {
  const { ID, Spec } = service;
  const rollouts = await loadRollouts(ws);
  const isHeld = (await rollouts.plan(ws, swarm, [[service, earlier]], before)).get(shortName(Spec))?.isHeld;

  // Unless the release changed the bounds, the live replica count is the controller's latest decision.
  const hasBounds = canonical(autoscaleLabels(earlier.Labels)) === canonical(autoscaleLabels(Spec.Labels));
  const spec = withLiveReplicas(earlier, hasBounds ? Spec : null);
  const login = await loginForUndo(ws, Spec, earlier);

  await updateService(swarm, ID, () => (isHeld ? heldBack(spec) : withOwnUpdateConfig(spec)), login);
  if (isHeld) await rollouts.run(ws, swarm, ID, { deadline, by: 'endBy', isUndo: true });
}

/** This computer's login, if the release has replaced the stored one together with the repository. */
async function loginForUndo(ws: Workspace, live: LiveSpec, earlier: LiveSpec): Promise<string | undefined> {
  return hasSameRepository(live, earlier) ? undefined : optionalLogin(ws, earlier.TaskTemplate.ContainerSpec.Image);
}
