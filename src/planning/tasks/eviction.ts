/** Finds the tasks that Swarm evicts when a node's role changes. Pure. */
import { satisfiesConstraint } from './place.ts';
import type { Service, Workload, DockerNode } from './workload.ts';

/**
 * The services that lose a task on each node if it gets `role`, by Docker's node id. A finished job counts, because
 * Swarm runs it again elsewhere. A global service does not: it is only meant to run on the nodes that match.
 */
export function evictedByRole({ nodes, services, tasks }: Workload, role: DockerNode['role']): Map<string, Service[]> {
  const constrained = new Map(
    services
      .filter(({ mode, constraints }) => mode !== 'global' && constraints.some((one) => /node\.role/i.test(one)))
      .map((service) => [service.id, service]),
  );
  const changed = new Map(nodes.filter((node) => node.role !== role).map((node) => [node.id, { ...node, role }]));
  const evicted = new Map<string, Service[]>();
  for (const task of tasks) {
    const [service, node] = [constrained.get(task.service), changed.get(task.node ?? '')];
    if (service === undefined || node === undefined || !task.wanted) continue;
    if (task.state === 'ended' && service.mode !== 'job') continue;
    const before = evicted.get(node.id) ?? [];
    if (!before.includes(service) && !service.constraints.every((constraint) => satisfiesConstraint(node, constraint)))
      evicted.set(node.id, [...before, service]);
  }
  return evicted;
}
