/** Starts the services of a cluster restore in the order of `depends_on`, with the conditions of a deployment. */
import { eachOf } from '../../../concurrency/fan-out.ts';
import { whileFailing } from '../../../concurrency/poll.ts';
import { isBeltError } from '../../../errors.ts';
import { STACK_LABEL } from '../../../planning/docker/objects.ts';
import { DEFINITION_LABEL, shortName } from '../../../planning/stacks/live.ts';
import { type Dependency, dependenciesOf, servicesToHold } from '../../../planning/stacks/restore-order.ts';
import { startPeriodMs } from '../../../planning/stacks/required-waits.ts';
import { DeploymentWatch } from '../../../planning/stacks/verdict.ts';
import type { Service, Workload } from '../../../planning/tasks/workload.ts';
import { stoppedIn } from '../../../planning/volumes/stopped.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { observeStack } from '../../../swarm/stacks/read-stack.ts';
import { readReleases } from '../../../swarm/stacks/releases.ts';
import { isRestorable } from '../../../swarm-agent/protocol/releases.ts';
import { stopService } from '../../../swarm/volumes/volume-services.ts';
import { SILENT } from '../../../workspace/listener.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { awaitStack } from '../../stacks/await-stack.ts';

/** How long a service waits for dependencies that have been started, ms. */
const NEEDS_MS = 120_000;
/** Docker's managers may still be electing a leader. */
const RETRIES = { forMs: 30_000, everyMs: 500 } as const;

/** The stopped services that wait for others. */
export type StartOrder = ReadonlyMap<Service, readonly Dependency[]>;

/** Also stops the services that Swarm would start ahead of the `stopped` ones that they depend on. */
export async function holdDependents(
  swarm: Swarm,
  workload: Workload,
  stopped: readonly Service[],
): Promise<StartOrder> {
  const waiting = workload.services.filter((one) => stopped.includes(one) || stoppedIn(one.labels) !== null);
  if (!waiting.some(({ labels }) => STACK_LABEL in labels)) return new Map();
  // An unreadable release must not prevent a recovery.
  const releases = await readReleases(swarm, null).catch((error: unknown) =>
    isBeltError(error, 'state_newer') ? [] : Promise.reject(error),
  );
  const files = new Map(releases.filter(isRestorable).map(({ stack, file }) => [stack, file]));
  const all = dependenciesOf(files, workload.services);
  const held = servicesToHold(all, waiting, workload);
  for (const service of held) await stopService(swarm, service, {});
  return new Map([...all].filter(([service]) => waiting.includes(service) || held.includes(service)));
}

interface Starter {
  /** Resolves once each of the service's volumes is in place or has failed. */
  readonly dataOf: (service: Service) => Promise<unknown>;
  readonly start: (service: Service) => Promise<void>;
  readonly report: (note: string) => void;
}

/** Starts each service of `order` once its dependencies meet their conditions, fail, or stay stopped. */
export async function startInOrder(
  ws: Workspace,
  swarm: Swarm,
  order: StartOrder,
  { dataOf, start, report }: Starter,
): Promise<void> {
  const runs = new Map<Service, Promise<void>>();
  const run = async (service: Service): Promise<void> => {
    const dependencies = order.get(service);
    await dataOf(service);
    if (dependencies === undefined) return;
    for (const one of dependencies) await runOnce(one.service);
    report(`waiting for the dependencies of ${service.name}`);
    const attempt = () => awaitDependencies(ws, swarm, service, dependencies).then(() => start(service));
    await whileFailing(({ retryable }) => retryable, attempt, RETRIES, ws.signal);
  };
  const runOnce = (service: Service): Promise<void> => {
    const running = runs.get(service) ?? run(service);
    runs.set(service, running);
    return running;
  };
  await eachOf([...order.keys()], runOnce);
}

async function awaitDependencies(
  ws: Workspace,
  swarm: Swarm,
  { name, labels }: Service,
  dependencies: readonly Dependency[],
): Promise<void> {
  const needs = new Map(dependencies.map(({ key, need }) => [key, need]));
  const definitions = new Map(dependencies.map(({ key, service }) => [key, service.labels[DEFINITION_LABEL]]));
  const stack = labels[STACK_LABEL] ?? '';
  const before = await observeStack(swarm, stack, new Set());
  for (const { Spec } of before.services) if (stoppedIn(Spec.Labels) !== null) needs.delete(shortName(Spec));
  if (needs.size === 0) return;
  const watch = new DeploymentWatch(before, definitions, {
    healthyMs: 0,
    now: ws.ports.now(),
    changed: [],
    mayLabel: [...needs.keys()],
  });
  const startMs = Math.max(
    0,
    ...before.services.map(({ Spec }) => (needs.has(shortName(Spec)) ? startPeriodMs(Spec) : 0)),
  );
  const wait = { deadline: performance.now() + NEEDS_MS + startMs, title: name, needs };
  // Several services wait at once, and share the restore's progress line.
  const quiet = ws.with({}, { listener: SILENT });
  const { problems } = await awaitStack(quiet, swarm, stack, watch, wait);
  if (problems.length > 0)
    ws.tell('stack_warning', `Service ${name} no longer waits for its dependencies:\n  ${problems.join('\n  ')}`);
}
