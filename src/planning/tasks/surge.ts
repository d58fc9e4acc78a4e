/** Plans which services are scaled up before a drain, so that they never drop below their replica count. Pure. */
import type { Loss } from './drain.ts';
import { capacityFor } from './place.ts';
import type { Service, Workload } from './workload.ts';

/** A service's normal replica count (`from`) and its count during a drain (`to`). */
export interface Surge {
  readonly id: string;
  readonly name: string;
  readonly from: number;
  readonly to: number;
}

export interface SurgePlan {
  readonly surges: readonly Surge[];
  /** Warnings about services that cannot be scaled up and will briefly lose tasks. */
  readonly skipped: readonly string[];
  /** Messages about services whose extra tasks do not fit. Any of these prevents the drain. */
  readonly refused: readonly string[];
}

/** The label that allows extra tasks where running two at once could be harmful. */
export const SURGE_LABEL = 'belt.surge';

/** Plans a surge. `nodes` holds the Docker IDs of the nodes that will be drained or paused. */
export function planSurge(losses: readonly Loss[], nodes: ReadonlySet<string>, workload: Workload): SurgePlan {
  const paused = workload.nodes.map((node) =>
    nodes.has(node.id) ? { ...node, availability: 'pause' as const } : node,
  );
  const surges: Surge[] = [];
  const skipped: string[] = [];
  const refused: string[] = [];
  let services = workload.services;
  for (const { service, tasks } of losses) {
    if (service.mode !== 'replicated') continue;
    const { id, name, replicas } = service;
    const why = ineligibleReason(service);
    if (why !== null) {
      skipped.push(`Service ${name} ${why}, so it will run fewer tasks during the drain`);
      continue;
    }
    const capacity = capacityFor(service, tasks, { ...workload, nodes: paused, services });
    if (capacity.fits < tasks)
      refused.push(`only ${capacity.fits} of ${tasks} extra tasks of service ${name} fit (${capacity.why})`);
    else surges.push({ id, name, from: replicas, to: replicas + tasks });
    services = services.map((one) => (one.id === id ? { ...one, replicas: replicas + tasks } : one));
  }
  return { surges, skipped, refused };
}

function ineligibleReason({ updating, labels, replicas, writes }: Service): string | null {
  if (updating) return 'is being updated';
  if (labels[SURGE_LABEL] === 'allow') return null;
  if (replicas === 1) return `has one replica and is not labeled ${SURGE_LABEL}=allow`;
  return writes ? `writes to a mount and is not labeled ${SURGE_LABEL}=allow` : null;
}
