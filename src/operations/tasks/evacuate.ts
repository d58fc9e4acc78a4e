/** Moves or reports the tasks on machines that are about to be removed. */
import { compressNames } from '../../range/compress.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import { standaloneContainers, standaloneWarnings } from '../../swarm/tasks/standalone-containers.ts';
import { moveWarnings } from '../../planning/volumes/guard.ts';
import { lossesOn } from '../../planning/tasks/drain.ts';
import type { Workload } from '../../planning/tasks/workload.ts';
import type { Around } from '../../planning/swarm/leave-steps.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { hostsToClear } from '../hosts/uninstall-hosts.ts';
import { drain } from './drain.ts';
import { type Inspection, inspectMachines } from '../volumes/inspect.ts';
import { holdServices } from '../volumes/restart-holds.ts';

export interface EvacuationOptions {
  /** Continue even if quorum is lost. */
  readonly force: boolean;
  /** Whether to move the tasks to other nodes first. */
  readonly drain: boolean;
  /** Whether the agent stays installed on hosts that belt did not create. */
  readonly keep?: boolean;
  /** Accept that a swarm which belt did not create is erased. */
  readonly dissolve?: boolean | undefined;
}

/**
 * With `shouldDrain`, drains the nodes first and rejects as {@link drain} does. Otherwise warns about the tasks that will
 * stop, and ignores an unreachable swarm, because stopping machines may be part of repairing it.
 */
export async function drainOrWarn(ctx: Workspace, names: readonly string[], shouldDrain: boolean): Promise<void> {
  const cluster = ctx.cluster();
  if (!cluster.exists || agentCache(cluster.files).managers.length === 0) return;
  if (shouldDrain) {
    const known = await nodesAmong(ctx, names);
    if (known.length === 0) return;
    await drain(ctx, known);
    const range = compressNames(known);
    return ctx.tell(
      'stays_drained',
      `${range} will stay drained. To undo this, run belt start ${range} and belt swarm activate ${range}.`,
    );
  }
  const inspection = await inspectMachines(ctx, names);
  await warnAboutStoppedTasks(ctx, inspection, { containers: true });
  warnAboutMovedData(ctx, inspection);
  await holdServices(ctx, inspection);
}

async function nodesAmong(ws: WorkspaceView, names: readonly string[]): Promise<string[]> {
  const { nodes } = await withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster('cluster.nodes', {}));
  return nodes.map(({ name }) => name).filter((name) => names.includes(name));
}

/** The plan steps before and after the removal of `names`. */
export async function stepsAround(
  ws: WorkspaceView,
  names: readonly string[],
  { drain: shouldDrain, keep = false }: Pick<EvacuationOptions, 'drain' | 'keep'>,
): Promise<Around> {
  const cluster = ws.cluster();
  const isSwarm = cluster.exists && agentCache(cluster.files).managers.length > 0;
  return {
    drained: shouldDrain && isSwarm ? await nodesAmong(ws, names) : [],
    cleared: keep || !cluster.exists ? [] : await hostsToClear(ws, names),
  };
}

/** Warns about the tasks on the inspected machines, and with `containers` about their standalone containers. */
export async function warnAboutStoppedTasks(
  ws: WorkspaceView,
  { rows, workload, hosts }: Inspection,
  { containers }: { readonly containers: boolean },
): Promise<void> {
  if (workload === null) return;
  const tasks = tasksOn(
    hosts.map(({ name }) => name),
    rows,
    workload,
  );
  if (tasks !== null) ws.tell('work_ends', tasks);
  const reachable = hosts.filter(({ data }) => containers && data.source === 'live').map(({ name }) => name);
  const strays = await withSwarm(ws, ws.cluster(), (swarm) => standaloneContainers(swarm, reachable, ws.signal));
  for (const warning of standaloneWarnings(strays)) ws.tell('work_ends', warning);
}

/** Warns about each service that has data on the inspected machines. */
export function warnAboutMovedData(ws: WorkspaceView, { hosts, workload }: Inspection): void {
  for (const warning of moveWarnings(hosts, workload, !ws.choice.allowDataLoss)) ws.tell('work_moves', warning);
}

function tasksOn(names: readonly string[], rows: readonly NodeRow[], workload: Workload): string | null {
  const selected = rows.filter(({ name, dockerId }) => names.includes(name) && dockerId !== null);
  const idOf = new Map(selected.map(({ name, dockerId }) => [dockerId ?? '', name]));
  const losses = lossesOn(new Set(idOf.keys()), workload);
  if (losses.length === 0) return null;
  const tasks = losses.reduce((sum, loss) => sum + loss.tasks, 0);
  const busy = [...idOf].filter(([id]) => lossesOn(new Set([id]), workload).length > 0).map(([, name]) => name);
  const services = losses.slice(0, 5).map(({ service }) => service.name);
  const more = losses.length > 5 ? ` and ${losses.length - 5} more` : '';
  return `${tasks} ${tasks === 1 ? 'task' : 'tasks'} on ${compressNames(busy)} will stop immediately (${services.join(', ')}${more}). Use --drain to move them first.`;
}
