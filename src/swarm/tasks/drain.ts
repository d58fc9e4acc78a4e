/** Drains nodes. A drain is complete when their services are back at full replica count on other nodes. */
import { runAll } from '../../concurrency/run-all.ts';
import type { Actions } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import {
  type DrainProgress,
  drainProgress,
  drainVerdict,
  drainWaves,
  type Unschedulable,
  type Loss,
  losesAll,
  movingFrom,
  trackUnschedulable,
} from '../../planning/tasks/drain.ts';
import type { Workload } from '../../planning/tasks/workload.ts';
import { awaitWorkload, WAIT_MS, type WaitOptions } from './await-tasks.ts';
import { readWorkload } from './read-workload.ts';
import { type DrainPlan, planDrain } from '../../planning/swarm/drain-plan.ts';
import { scaleDown, scaleUp, untilReplaced } from './drain-surge.ts';
import { drainTimeout, unplacedError, describeDrainWait } from './drain-messages.ts';
import { type Availability, type NodeRow, requireAmong } from '../client/nodes.ts';
import type { Report } from '../../machines/progress.ts';
import type { Swarm } from '../client/swarm.ts';

/** The default timeout for draining a batch of nodes, ms. */
export const DRAIN_MS: number = WAIT_MS;

/** The part of the swarm client that a drain uses. */
export type DrainSwarm = Pick<Swarm, 'cluster' | 'engine' | 'census'>;

export interface DrainOptions extends WaitOptions {
  /** Scale services up first, so they never lack replicas. By default only those that would have none left are. */
  readonly surge?: boolean;
}

/** How many nodes are updated at once, and the time limit for reverting them, ms. */
const UPDATE_LIMITS = { concurrency: 20, undoMs: 30_000 } as const;

/** Reads the state and plans the drain, without changing anything. Throws `unknown_machine`. */
export async function readDrainPlan(swarm: DrainSwarm, names: readonly string[], surge = false): Promise<DrainPlan> {
  const rows = await namedNodes(swarm, names);
  const hasEngine = rows.some(({ dockerId }) => dockerId !== null);
  const workload = hasEngine ? await readWorkload(swarm) : null;
  return planDrain(names, rows, workload, surge);
}

/** Looks up nodes by name. Throws `unknown_machine`. */
async function namedNodes(swarm: DrainSwarm, names: readonly string[]): Promise<NodeRow[]> {
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  requireAmong(names, nodes);
  return nodes.filter(({ name }) => names.includes(name));
}

/** The actions of a drain, and the cleanup after a failure. */
export interface DrainJob {
  readonly actions: Actions;
  /** Activates the nodes that were paused but not drained. */
  readonly undo: () => Promise<void>;
}

/** The actions reject with `unplacedError` if no node can run a task, or with `timeout`. A rerun resumes the drain. */
export function createDrainJob(swarm: DrainSwarm, options: DrainOptions, report: Report): DrainJob {
  const paused = new Set<string>();
  const pause = async (names: readonly string[]): Promise<void> => {
    await setAvailability(swarm, names, 'pause', options.signal);
    for (const name of names) paused.add(name);
  };
  const reportNote = (note: string): void => report({ note });
  return {
    actions: {
      pause: ({ on }) => pause(on),
      drain: async ({ on }) => {
        for (const group of await groupsOf(swarm, on)) {
          const losses = await lossesOf(swarm, group);
          const needsSurge = options.surge === true || losses.some(losesAll);
          if (group.length < on.length || needsSurge) await pause(on.filter((name) => !paused.has(name)));
          await drainGroup(swarm, group, needsSurge ? [...paused] : null, options, reportNote);
          for (const name of group) paused.delete(name);
          const awaited = losses.filter(({ wasDegraded }) => !wasDegraded).map(({ service }) => service.id);
          await untilMoved(swarm, group, new Set(awaited), options, reportNote);
        }
      },
    },
    undo: async () => {
      // Also after Ctrl-C, because nodes that were only waiting for their turn must not stay paused.
      await setAvailability(swarm, [...paused], 'active', AbortSignal.timeout(UPDATE_LIMITS.undoMs)).catch(
        () => undefined,
      );
    },
  };
}

/** Groups the nodes that can be drained at the same time, based on the current tasks. */
async function groupsOf(swarm: DrainSwarm, names: readonly string[]): Promise<string[][]> {
  const nameOf = new Map((await namedNodes(swarm, names)).map(({ name, dockerId }) => [dockerId ?? name, name]));
  if (names.length === 1) return [[...names]];
  const workload = await workloadOf(swarm, names);
  if (workload === null) return [[...names]];
  return drainWaves([...nameOf.keys()], workload).map((ids) => ids.map((id) => nameOf.get(id) ?? id));
}

/** Services with tasks on the nodes. */
async function lossesOf(swarm: DrainSwarm, names: readonly string[]): Promise<Loss[]> {
  const workload = await workloadOf(swarm, names);
  return workload === null ? [] : movingFrom(await dockerIds(swarm, names), workload);
}

/** Drains a group of nodes. `paused` lists the nodes that accept no new tasks meanwhile; null disables surge. */
async function drainGroup(
  swarm: DrainSwarm,
  names: readonly string[],
  paused: readonly string[] | null,
  options: DrainOptions,
  reportNote: (note: string) => void,
): Promise<void> {
  const nodes = { names, ids: await dockerIds(swarm, names), paused: await dockerIds(swarm, paused ?? []) };
  const activeSurges = paused !== null && nodes.ids.size > 0 ? await scaleUp(swarm, nodes, options, reportNote) : [];
  try {
    await setAvailability(swarm, names, 'drain', options.signal);
    if (activeSurges.length > 0) await untilReplaced(swarm, nodes, activeSurges, options, reportNote);
  } finally {
    await scaleDown(swarm, activeSurges);
  }
}

/** Sets the availability in belt's state, which Docker follows within a second. Throws the first failure. */
export async function setAvailability(
  swarm: Pick<Swarm, 'cluster'>,
  names: readonly string[],
  availability: Availability,
  signal: AbortSignal,
): Promise<string[]> {
  const outcomes = await runAll(names, (node) => swarm.cluster('nodes.availability', { node, availability }), {
    limit: UPDATE_LIMITS.concurrency,
    signal,
    nameOf: (name) => name,
  });
  for (const outcome of outcomes) if (!outcome.ok) throw outcome.error;
  return outcomes.flatMap((outcome) => (outcome.ok && outcome.value.changed ? [outcome.name] : []));
}

async function untilMoved(
  swarm: DrainSwarm,
  names: readonly string[],
  awaited: ReadonlySet<string>,
  options: DrainOptions,
  reportNote: (note: string) => void,
): Promise<void> {
  const ids = await dockerIds(swarm, names);
  if (ids.size === 0) return;
  let unschedulable: Unschedulable = new Map();
  let drained: DrainProgress = { undrained: ids.size, left: 0, ending: [], shortfalls: [] };
  await awaitWorkload(
    swarm,
    options,
    (workload, now) => {
      drained = drainProgress(ids, awaited, workload);
      unschedulable = trackUnschedulable(unschedulable, drained, now);
      const verdict = drainVerdict(drained, unschedulable, now);
      if (verdict === 'stuck') throw unplacedError(names, drained.shortfalls);
      return verdict === 'done' ? null : describeDrainWait(drained);
    },
    {
      report: (note) => reportNote(`${compressNames(names)}: ${note}`),
      timeoutError: () => drainTimeout(names, drained, options.timeoutMs),
    },
  );
}

async function dockerIds(swarm: DrainSwarm, names: readonly string[]): Promise<Set<string>> {
  return new Set((await namedNodes(swarm, names)).flatMap(({ dockerId }) => dockerId ?? []));
}

/** The current workload, or null if none of the nodes has an engine in the swarm. */
async function workloadOf(swarm: DrainSwarm, names: readonly string[]): Promise<Workload | null> {
  return (await dockerIds(swarm, names)).size > 0 ? readWorkload(swarm) : null;
}
