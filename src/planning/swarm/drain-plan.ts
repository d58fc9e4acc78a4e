/** Plans `belt swarm drain` from one snapshot of the nodes and their tasks. Pure. */
import { StepList, type Step } from '../steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { listSome } from '../volumes/messages.ts';
import { drainWaves, type Loss, losesAll, lossesOn } from '../tasks/drain.ts';
import { capacityFor } from '../tasks/place.ts';
import { planSurge } from '../tasks/surge.ts';
import type { Workload } from '../tasks/workload.ts';
import type { NodeRow } from '../../schemas/shapes.ts';
import type { Survey } from './survey.ts';

/** Nodes that are drained at the same time, with the services that lose tasks. */
export interface Wave {
  readonly names: readonly string[];
  readonly losses: readonly Loss[];
}

export interface DrainPlan {
  /** Nodes that are already drained and have no tasks. */
  readonly already: readonly string[];
  /** Nodes of later waves. They are paused, so that tasks from earlier waves do not move to them. */
  readonly waiting: readonly string[];
  readonly waves: readonly Wave[];
  readonly warnings: readonly string[];
}

/** Plans a drain. `workload` is null if no node has an engine. With `surge`, services are scaled up first. */
export function planDrain(
  names: readonly string[],
  rows: readonly NodeRow[],
  workload: Workload | null,
  surge = false,
): DrainPlan {
  const named = rows.filter(({ name }) => names.includes(name));
  const idOf = ({ dockerId, name }: NodeRow): string => dockerId ?? name;
  const busy = new Set(workload?.tasks.filter(({ state }) => state !== 'ended').map(({ node }) => node));
  const done = named.filter((row) => row.availability === 'drain' && !busy.has(idOf(row)));
  const targets = named.filter((row) => !done.includes(row));
  const nameOf = new Map(targets.map((row) => [idOf(row), row.name]));
  const groups = workload === null ? [[...nameOf.keys()]] : drainWaves([...nameOf.keys()], workload);
  const waves = groups
    .filter((ids) => ids.length > 0)
    .map((ids): Wave => {
      const losses = workload === null ? [] : lossesOn(new Set(ids), workload);
      return { names: ids.map((id) => nameOf.get(id) ?? id), losses };
    });
  const waiting = targets.filter(
    ({ name, availability }) => availability === 'active' && waves[0]?.names.includes(name) === false,
  );
  return {
    already: done.map(({ name }) => name),
    waiting: waiting.map(({ name }) => name),
    waves,
    warnings:
      workload === null
        ? []
        : [...warningsOf(new Set(nameOf.keys()), nameOf, workload), ...surgeWarnings(nameOf, waves, workload, surge)],
  };
}

/** Adds the steps of a drain to a plan. */
export function addDrain(list: StepList, { waiting, waves }: DrainPlan): StepList {
  list.add('pause', waiting, 'keep new tasks off these nodes while the others are drained');
  for (const wave of waves) list.add('drain', wave.names, reasonFor(wave));
  return list;
}

/** Returns the steps of `belt swarm drain`. */
export function drainSteps(plan: DrainPlan, { voters, reachable }: Pick<Survey, 'voters' | 'reachable'>): Step[] {
  return addDrain(
    new StepList(
      voters.map(({ name }) => name),
      reachable,
    ),
    plan,
  ).steps;
}

function reasonFor({ losses }: Wave): string {
  const moving = losses.filter(({ service }) => service.mode === 'replicated');
  const jobs = losses.filter(({ service }) => service.mode === 'job').map(({ service }) => service.name);
  const waits = jobs.length === 0 ? '' : `; wait for job ${listSome(jobs)}`;
  if (moving.length === 0) return `no tasks to move${waits}`;
  const examples = moving.slice(0, 3).map(({ service, tasks }) => `${service.name} (${tasks} of ${service.replicas})`);
  return `move tasks of ${examples.join(', ')}${moving.length > 3 ? ` and ${moving.length - 3} more services` : ''}${waits}`;
}

function warningsOf(ids: ReadonlySet<string>, nameOf: ReadonlyMap<string, string>, workload: Workload): string[] {
  const nodes = workload.nodes.map((node) => (ids.has(node.id) ? { ...node, availability: 'drain' as const } : node));
  const tasks = workload.tasks.filter(({ node }) => node === null || !ids.has(node));
  return lossesOn(ids, workload).flatMap(({ service, tasks: lost, wasDegraded }) => {
    const { name, mode } = service;
    if (mode === 'global' || service.held) return [];
    const where = compressNames(
      workload.tasks.flatMap((task) => (task.service === service.id ? (nameOf.get(task.node ?? '') ?? []) : [])),
    );
    if (mode === 'job') return [`Job ${name} is running on ${where}. The drain waits until it finishes.`];
    const capacity = capacityFor(service, lost, { ...workload, nodes, tasks });
    return [
      ...(wasDegraded
        ? [`Service ${name} is already below its replica count or being updated. The drain will not wait for it.`]
        : []),
      ...(capacity.fits < lost
        ? [`Only ${capacity.fits} of ${lost} tasks of service ${name} fit on other nodes (${capacity.why})`]
        : []),
    ];
  });
}

/** Warns about a surge. Unless `isRequested`, only services that would lose every task are scaled up. */
function surgeWarnings(
  nameOf: ReadonlyMap<string, string>,
  waves: readonly Wave[],
  workload: Workload,
  isRequested: boolean,
): string[] {
  const ids = new Set(nameOf.keys());
  const losses = isRequested
    ? lossesOn(ids, workload).filter(({ wasDegraded }) => !wasDegraded)
    : waves.flatMap((wave) => wave.losses.filter(losesAll));
  const { surges, skipped } = planSurge(losses, ids, workload);
  const names = surges.map(({ name }) => name).join(', ');
  return [
    ...(isRequested ? skipped : []),
    ...(names === ''
      ? []
      : [`${names} will be scaled up temporarily. Afterwards, docker service rollback cannot undo the last deploy.`]),
  ];
}
