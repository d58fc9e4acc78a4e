/**
 * Plans holds. A hold is a temporary placement constraint that keeps a service's tasks on the nodes that have their
 * data while one of those nodes restarts. Swarm restarts no task when only the placement changes. Pure.
 */
import { satisfiesConstraint } from '../tasks/place.ts';
import type { Service, Workload, DockerNode } from '../tasks/workload.ts';
import type { StatefulTasks } from './at-risk.ts';

/** The service label that records a hold, so that the hold and its record change in one update. */
export const HOLD_LABEL = 'belt.hold';

export interface Hold {
  /** The constraints to add. */
  readonly constraints: readonly string[];
  /** The limit of replicas per node while the hold lasts. */
  readonly maxReplicas: number;
}

/** `rejoins`: the node gets a new Docker id, so the hold must refer to its hostname. */
export function planHold(
  { service, tasks, items }: StatefulTasks,
  workload: Workload,
  rejoins: boolean,
): Hold | { readonly impossible: string } {
  if (items.some(({ kind }) => kind === 'anonymous'))
    return { impossible: 'it writes to an anonymous volume, which Docker does not give to the next task' };
  const counts = tasksPerNode(service, workload);
  // Swarm could place a replacement on any node of the service that is below the limit.
  if ([...counts.values()].some((count) => count < tasks.length))
    return { impossible: 'its replicas are spread unevenly, so Swarm could start one on another node' };
  const holders = workload.nodes.filter(({ id }) => counts.has(id));
  const isAmbiguous = ({ id, hostname }: DockerNode): boolean =>
    workload.nodes.some((one) => one.ready && one.id !== id && one.hostname.toLowerCase() === hostname.toLowerCase());
  if (rejoins && holders.some(isAmbiguous)) return { impossible: 'another node has the same hostname' };
  const match = (node: DockerNode, operator: string): string =>
    rejoins ? `node.hostname${operator}${node.hostname}` : `node.id${operator}${node.id}`;
  const [only] = holders;
  if (only !== undefined && holders.length === 1)
    return { constraints: [match(only, '==')], maxReplicas: tasks.length };
  // Constraints have no "or", so a set of nodes is written by excluding all others.
  const hostnames = new Set(holders.map(({ hostname }) => hostname));
  const others = workload.nodes.filter(
    (node) =>
      !counts.has(node.id) &&
      !(rejoins && hostnames.has(node.hostname)) &&
      service.constraints.every((constraint) => satisfiesConstraint(node, constraint)),
  );
  return { constraints: others.map((node) => match(node, '!=')), maxReplicas: tasks.length };
}

function tasksPerNode({ id }: Service, { tasks }: Workload): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { service, node, wanted, state } of tasks)
    if (service === id && node !== null && wanted && state !== 'ended') counts.set(node, (counts.get(node) ?? 0) + 1);
  return counts;
}

/** A node whose tasks a hold waits for. */
export interface HeldNode {
  /** belt's name of the node. */
  readonly name: string;
  readonly tasks: number;
}

/**
 * Whether a hold can be removed without Swarm placing a task elsewhere. `dockerId` is the node's current id, and
 * `stale` holds the ids of tasks that Swarm still lists although their node has restarted.
 */
export function tasksBack(
  service: Service,
  held: HeldNode,
  dockerId: string | null,
  { tasks }: Workload,
  stale: ReadonlySet<string> = new Set(),
): 'missing' | 'assigned' | 'running' {
  const own = tasks.filter(
    (task) => task.service === service.id && task.wanted && task.state !== 'ended' && !stale.has(task.id),
  );
  const onNode = own.filter(({ node }) => node !== null && node === dockerId);
  // The service may have been scaled down during the hold.
  const elsewhere = own.filter(({ node }) => node !== null && node !== dockerId).length;
  const wanted = Math.min(held.tasks, service.replicas - elsewhere);
  if (onNode.length < wanted) return 'missing';
  return onNode.filter(({ state }) => state === 'running').length < wanted ? 'assigned' : 'running';
}
