/** Reads services and their tasks from the Engine API. */
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import { hasContainer, type LiveService, LiveTask } from '../../planning/stacks/live.ts';
import { isBeingStopped, type StackObservation } from '../../planning/stacks/verdict.ts';
import type { Swarm } from '../client/swarm.ts';
import { ApiNode, ApiService, ApiTask, filtered, STACK_LABEL } from '../../planning/docker/objects.ts';
import { PLACEHOLDER, type ReadStep } from '../../swarm-agent/protocol/relay-calls.ts';
import { skippingRemoved, validatingGet } from '../../swarm-agent/engine/service-counts.ts';
import { type Observer, readEngineTogether } from '../client/read-together.ts';
import { RUN_LABEL } from '../../planning/docker/jobs.ts';
import { isAgentDown } from '../../planning/nodes/liveness.ts';

export type EngineApi = Pick<Swarm, 'engine'> & Observer;

/** Throws `engine` if the answer does not match `item`. */
export async function readList<S extends v.GenericSchema>(
  swarm: EngineApi,
  path: string,
  item: S,
): Promise<v.InferOutput<S>[]> {
  const list = v.safeParse(v.array(item), await swarm.engine({ method: 'GET', path }));
  if (list.success) return list.output;
  const [issue] = list.issues;
  throw new BeltError(
    'engine',
    `Docker returned an invalid list for ${path.split('?')[0]}: ${issue.message} at ${v.getDotPath(issue)}`,
  );
}

/** A stack's name, or one service. */
export type Scope = string | { readonly id: string };

function servicesPath(scope: Scope | null): string {
  const filters = typeof scope === 'string' ? { label: [`${STACK_LABEL}=${scope}`] } : scope && { id: [scope.id] };
  return filtered('/services?status=true', filters ?? {});
}

const tasksPath = (ids: readonly string[]): string => filtered('/tasks', { service: ids.toSorted() });

/** The reads of {@link observeStack}: the services, and then their tasks. */
export const stackSteps = (scope: Scope): ReadStep[] => [
  { read: { path: servicesPath(scope) } },
  { read: { path: tasksPath([PLACEHOLDER]) }, each: { step: 0, field: ['ID'], join: encodeURIComponent('","') } },
];

/** The services of a stack, or all services for null, with their task counts. */
export async function readLiveServices(swarm: EngineApi, scope: Scope | null): Promise<LiveService[]> {
  return (await readList(swarm, servicesPath(scope), ApiService))
    .filter(hasContainer)
    .toSorted((a, b) => (a.Spec.Name < b.Spec.Name ? -1 : 1));
}

/** Throws `engine` if one of the services has been removed. Docker no longer lists its tasks, but they may still run. */
export async function requireLiveTasks(swarm: EngineApi, serviceIds: readonly string[]): Promise<LiveTask[]> {
  return serviceIds.length === 0 ? [] : readList(swarm, tasksPath(serviceIds), LiveTask);
}

/** Skips a service that has been removed since it was listed. The result is no proof that a task has stopped. */
export function readLiveTasks(swarm: EngineApi, services: readonly LiveService[]): Promise<LiveTask[]> {
  const get = validatingGet((path) => swarm.engine({ method: 'GET', path }));
  const ids = services.map(({ ID }) => ID);
  return skippingRemoved(get, 'service', ids, (existing) => requireLiveTasks(swarm, existing));
}

/** The names of the nodes by Docker's node ID, and the IDs of those whose agents are down. Their tasks may still run. */
export async function readNodeNames(
  swarm: Pick<Swarm, 'cluster'>,
): Promise<{ readonly names: Map<string, string>; readonly down: Set<string> }> {
  const nodes = (await swarm.cluster('cluster.nodes', {})).nodes.flatMap(({ dockerId, name, status }) =>
    dockerId === null ? [] : { dockerId, name, status },
  );
  return {
    names: new Map(nodes.map(({ dockerId, name }) => [dockerId, name])),
    down: new Set(nodes.filter(isAgentDown).map(({ dockerId }) => dockerId)),
  };
}

const NodeState = v.pick(ApiNode, ['Status']);
/** The most nodes that are looked up in one observation. */
const SUSPECTS_MAX = 20;

/** `suspects` are nodes whose agents are down. Docker decides whether their tasks still count. */
export async function observeStack(
  swarm: EngineApi,
  scope: Scope,
  suspects: ReadonlySet<string>,
): Promise<StackObservation> {
  const together = await readEngineTogether(swarm, stackSteps(scope));
  // A one-off task is not part of its stack's releases.
  const services = (await readLiveServices(together, scope)).filter(
    ({ Spec }) => typeof scope !== 'string' || !(RUN_LABEL in Spec.Labels),
  );
  const tasks = await readLiveTasks(together, services);
  const downNodes = new Set(
    tasks
      .filter(({ NodeID, DesiredState }) => suspects.has(NodeID) && /^(running|complete)$/.test(DesiredState))
      .map(({ NodeID }) => NodeID),
  );
  for (const id of [...downNodes].slice(0, SUSPECTS_MAX)) {
    const node = await swarm.engine({ method: 'GET', path: `/nodes/${encodeURIComponent(id)}` });
    if (v.is(NodeState, node) && node.Status.State === 'ready') downNodes.delete(id);
  }

  const isBlocked = tasks.some(({ Status }) => Status.State === 'pending' && Status.Err !== '');
  if (!isBlocked) return { services, tasks, downNodes };

  // A removed service's task holds its host ports and reservations until it has stopped.
  const removed = await readList(swarm, filtered('/tasks', { 'desired-state': ['remove'] }), ApiTask);
  return { services, tasks, downNodes, isRemovingTasks: removed.some((task) => isBeingStopped(task, suspects)) };
}
