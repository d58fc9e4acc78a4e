/** Waits for the verdict on a deployment, and undoes one that failed. */
import { setTimeout as sleep } from 'node:timers/promises';

import { within } from '../../concurrency/clock.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { failureIn } from '../../errors.ts';
import { DEFINITION_LABEL, type LiveService, shortName } from '../../planning/stacks/live.ts';
import { DeploymentWatch, type ServiceProblem, type StackObservation } from '../../planning/stacks/verdict.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { type ServiceSpec, updateService } from '../../swarm/services/service-update.ts';
import { diagnose } from '../../swarm/stacks/diagnose.ts';
import { observeStack, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import type { Release } from '../../swarm/stacks/releases.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { isJob } from '../../planning/docker/objects.ts';
import { hasCompleted } from '../../planning/docker/health.ts';
import { exitChecker } from './exited-tasks.ts';

const POLL_MS = 200;
/** How often the list of nodes is read again. It is large in a large cluster. */
const NODES_MS = 10_000;
const DIAGNOSED_MAX = 5;

export interface StackResult {
  readonly services: readonly LiveService[];
  /** Empty if every service is healthy. */
  readonly problems: readonly string[];
}

/** Observes the stack until `watch` has a verdict or `deadline` (of `performance.now()`) passes. */
export function awaitStack(
  ws: Workspace,
  swarm: Swarm,
  stack: string,
  watch: DeploymentWatch,
  { deadline, title }: { readonly deadline: number; readonly title: string },
): Promise<StackResult> {
  return ws.during('look', title, null, async (report) => {
    let nodes = { names: new Map<string, string>(), down: new Set<string>(), readAt: -Infinity };
    let last: { readonly services: readonly LiveService[]; readonly problems: readonly ServiceProblem[] } = {
      services: [],
      problems: [],
    };
    const checkExits = exitChecker(swarm);
    let unreadable = '';
    for (let isFirst = true; isFirst || performance.now() < deadline; isFirst = false) {
      if (!isFirst) await sleep(POLL_MS, undefined, { signal: ws.signal });
      try {
        if (performance.now() > nodes.readAt + NODES_MS)
          nodes = { ...(await readNodeNames(swarm)), readAt: performance.now() };
        const signal = within(Math.max(2_000, Math.ceil(deadline - performance.now())), ws.signal);
        const observed = await observeStack({ engine: (request) => swarm.engine(request, signal) }, stack, nodes.down);
        const verdict = watch.observe(await checkExits(observed, nodes.names), ws.ports.now());
        if (verdict.state === 'healthy') return { services: observed.services, problems: [] };
        last = { services: observed.services, problems: verdict.problems };
        if (verdict.state === 'failed') return { ...last, problems: await explain(ws, swarm, last, nodes.names) };
        report({ done: verdict.ready, total: verdict.ready + verdict.problems.length, note: verdict.note });
        unreadable = '';
      } catch (error) {
        ws.signal.throwIfAborted();
        // The managers may be electing a leader.
        unreadable = performance.now() < deadline ? failureIn(error).message : unreadable;
        swarm.forgetSurvey();
      }
    }
    const late = ['Timed out waiting for the services', ...(unreadable === '' ? [] : [unreadable])];
    return { ...last, problems: [...late, ...(await explain(ws, swarm, last, nodes.names))] };
  });
}

async function explain(
  ws: Workspace,
  swarm: Swarm,
  { services, problems }: { readonly services: readonly LiveService[]; readonly problems: readonly ServiceProblem[] },
  names: ReadonlyMap<string, string>,
): Promise<string[]> {
  const describe = (problem: ServiceProblem): Promise<string[]> => {
    const { Spec } = services.find((service) => shortName(service.Spec) === problem.service) ?? {};
    const constraints = Spec?.TaskTemplate.Placement?.Constraints ?? [];
    return diagnose(swarm, problem, { node: names.get(problem.task?.NodeID ?? ''), constraints, signal: ws.signal });
  };
  const outcomes = await runAll(problems.slice(0, DIAGNOSED_MAX), describe, {
    limit: DIAGNOSED_MAX,
    signal: ws.signal,
    nameOf: ({ service }) => service,
  });
  const more = problems.slice(DIAGNOSED_MAX).map(({ service, reason }) => `Service ${service} ${reason}`);
  return [...outcomes.map((one) => (one.ok ? one.value.join('\n    ') : `Service ${one.name} failed`)), ...more];
}

/**
 * Gives the changed services their earlier specifications, and removes the new ones. A job is not restored, because
 * that would run it again; an unfinished one is removed, so that Swarm stops retrying it. Resolves with a watch for the restored services.
 */
export async function undoRelease(
  ws: Workspace,
  swarm: Swarm,
  { undo }: Release,
  before: StackObservation,
): Promise<DeploymentWatch> {
  const restored = new Map<string, string | undefined>();
  for (const service of before.services) {
    const { ID, Spec } = service;
    const name = shortName(Spec);
    const earlier = Object.hasOwn(undo, name) ? undo[name] : undefined;
    if (earlier === undefined) continue;
    if (earlier === null || (isJob(earlier) && !hasCompleted(service)))
      await swarm.engine({ method: 'DELETE', path: `/services/${ID}` });
    else if (!isJob(earlier)) {
      await updateService(swarm, ID, () => earlier as ServiceSpec);
      restored.set(name, earlier.Labels[DEFINITION_LABEL]);
    }
  }
  return new DeploymentWatch(before, restored, { healthyMs: 0, now: ws.ports.now(), changed: [...restored.keys()] });
}
