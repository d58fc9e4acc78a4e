/** Computes which tasks a drain moves, which nodes are drained together, and when a drain is complete. Pure. */
import { activeTasks, type Service, type DockerTask, type Workload } from './workload.ts';

/** A service that loses tasks. */
export interface Loss {
  readonly service: Service;
  /** The number of its tasks on the affected nodes. */
  readonly tasks: number;
  /** Whether the service was already below its replica count or being updated. */
  readonly wasDegraded: boolean;
}

const isRunning = ({ wanted, state }: DockerTask): boolean => wanted && state === 'running';
const isStopping = ({ wanted, state }: DockerTask): boolean => !wanted && state === 'running';

/** Returns the services with tasks on `nodes` (Docker IDs), sorted by name. */
export function lossesOn(nodes: ReadonlySet<string>, { services, tasks }: Workload): Loss[] {
  const active = activeTasks(tasks);
  return services
    .flatMap((service): Loss[] => {
      const own = active.get(service.id) ?? [];
      const present = own.filter(({ node }) => node !== null && nodes.has(node)).length;
      const isShort = service.mode === 'replicated' && own.filter(isRunning).length < service.replicas;
      return present === 0 ? [] : [{ service, tasks: present, wasDegraded: isShort || service.updating }];
    })
    .toSorted((a, b) => (a.service.name < b.service.name ? -1 : 1));
}

/** {@link lossesOn}, without held and pinned services: their tasks wait for the node instead of moving. */
export function movingFrom(nodes: ReadonlySet<string>, workload: Workload): Loss[] {
  return lossesOn(nodes, workload).filter(({ service }) => !service.held && !service.pinned);
}

/** Whether a service would briefly have no tasks, because all of them stop together. */
export const losesAll = ({ service, tasks, wasDegraded }: Loss): boolean =>
  service.mode === 'replicated' && !wasDegraded && tasks >= service.replicas;

/** A replicated service loses at most one node's tasks at a time, or this share of its replicas. */
const SHARE = 0.1;

/**
 * Splits `nodes` into ordered waves. Idle nodes share a wave. Nodes that run the same service go in separate waves,
 * because Docker stops all tasks of a drained node at once.
 */
export function drainWaves(nodes: readonly string[], workload: Workload): string[][] {
  const waves: { readonly nodes: string[]; readonly lost: Map<string, number> }[] = [];
  for (const node of nodes) {
    const losses = lossesOn(new Set([node]), workload).filter(({ service }) => service.mode === 'replicated');
    const fits = waves.find(({ lost }) =>
      losses.every(({ service, tasks }) => {
        const before = lost.get(service.id) ?? 0;
        return before === 0 || before + tasks <= service.replicas * SHARE;
      }),
    );
    const wave = fits ?? { nodes: [], lost: new Map<string, number>() };
    if (fits === undefined) waves.push(wave);
    wave.nodes.push(node);
    for (const { service, tasks } of losses) wave.lost.set(service.id, (wave.lost.get(service.id) ?? 0) + tasks);
  }
  return waves.map((wave) => wave.nodes);
}

/** A service that is below its replica count. */
export interface Shortfall {
  readonly service: string;
  readonly running: number;
  readonly wanted: number;
  /** Docker's reason, empty while it is starting tasks. */
  readonly why: string;
  /** Whether Docker finds no node for a task. */
  readonly isUnschedulable: boolean;
}

/** The progress of a drain. */
export interface DrainProgress {
  /** The number of nodes that Docker does not show as drained yet. The agents' leader applies the change. */
  readonly undrained: number;
  /** The number of tasks still running on the drained nodes, not counting nodes that are down. */
  readonly left: number;
  /** The services of those tasks, such as `job batch`. */
  readonly ending: readonly string[];
  /** The awaited services that are below their replica count on the other nodes. */
  readonly shortfalls: readonly Shortfall[];
}

/**
 * Returns the progress of draining `nodes`. `awaited` holds the IDs of services that must reach their replica count
 * elsewhere. The count is read each time, because users can scale or remove a service during the drain.
 */
export function drainProgress(
  nodes: ReadonlySet<string>,
  awaited: ReadonlySet<string>,
  workload: Workload,
): DrainProgress {
  const up = new Set(workload.nodes.filter(({ ready }) => ready).map(({ id }) => id));
  const undrained = workload.nodes.filter(({ id, availability }) => nodes.has(id) && availability !== 'drain').length;
  const left = workload.tasks.filter(
    ({ node, state }) => state !== 'ended' && node !== null && nodes.has(node) && up.has(node),
  );
  const owners = new Set(left.map(({ service }) => service));
  const ending = workload.services
    .filter(({ id }) => owners.has(id))
    .map(({ mode, name }) => `${mode === 'job' ? 'job' : 'service'} ${name}`);
  const shortfalls = workload.services.flatMap((service): Shortfall[] => {
    if (!awaited.has(service.id) || service.mode !== 'replicated') return [];
    const missing = shortfall(service, service.replicas, nodes, workload);
    return missing === null ? [] : [missing];
  });
  return { undrained, left: left.length, ending, shortfalls };
}

/** Returns the shortfall of a service, or null if it has `wanted` healthy tasks on nodes other than `except`. */
export function shortfall(
  service: Service,
  wanted: number,
  except: ReadonlySet<string>,
  { nodes, tasks }: Workload,
): Shortfall | null {
  const present = new Set(nodes.filter(({ id, ready }) => ready && !except.has(id)).map(({ id }) => id));
  const own = tasks.filter((task) => task.service === service.id);
  const running = own.filter((task) => isRunning(task) && task.node !== null && present.has(task.node)).length;
  if (running >= wanted) return null;
  const pending = own.find((task) => task.wanted && task.state === 'waiting' && UNSCHEDULABLE.test(task.reason));
  const newest = own.filter(({ reason }) => reason !== '').toSorted((a, b) => b.at - a.at)[0];
  const why = (pending ?? newest)?.reason ?? '';
  // A task that is stopping still holds its host ports and reservations.
  const mayGetRoom = tasks.some((task) => isStopping(task) && task.node !== null && present.has(task.node));
  return { service: service.name, running, wanted, why, isUnschedulable: pending !== undefined && !mayGetRoom };
}

/** The longest `stop_grace_period` among the services that are stopping a task. */
export function stoppingMs({ nodes, services, tasks }: Workload): number {
  const up = new Set<string | null>(nodes.filter(({ ready }) => ready).map(({ id }) => id));
  const owners = new Set(tasks.filter((task) => isStopping(task) && up.has(task.node)).map(({ service }) => service));
  return Math.max(0, ...services.map(({ id, stopMs = 0 }) => (owners.has(id) ? stopMs : 0)));
}

/** The prefix of swarmkit's scheduling error (manager/scheduler/scheduler.go, noSuitableNode). */
const UNSCHEDULABLE = /^no suitable node/;
/** Docker retries scheduling every few seconds, so a service that is unschedulable for this long will stay so. */
const UNSCHEDULABLE_MS = 10_000;

/** When each service became unschedulable, in monotonic ms. */
export type Unschedulable = ReadonlyMap<string, number>;

/** Updates {@link Unschedulable} after a poll. */
export function trackUnschedulable(before: Unschedulable, { shortfalls }: DrainProgress, now: number): Unschedulable {
  return new Map(
    shortfalls
      .filter(({ isUnschedulable }) => isUnschedulable)
      .map(({ service }) => [service, before.get(service) ?? now] as const),
  );
}

/** Classifies a drain. `stuck` means that only unschedulable services remain. */
export function drainVerdict(
  { undrained, left, shortfalls }: DrainProgress,
  unschedulable: Unschedulable,
  now: number,
): 'going' | 'done' | 'stuck' {
  if (undrained > 0 || left > 0) return 'going';
  if (shortfalls.length === 0) return 'done';
  const isStuck = shortfalls.every(({ service }) => now - (unschedulable.get(service) ?? now) >= UNSCHEDULABLE_MS);
  return isStuck ? 'stuck' : 'going';
}
