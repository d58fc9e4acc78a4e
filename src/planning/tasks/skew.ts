/** Finds unbalanced services. Docker does not move running tasks when nodes are added. Pure. */
import { unschedulableReason } from './place.ts';
import { SURGE_LABEL } from './surge.ts';
import { activeTasks, type Service, type Workload } from './workload.ts';

export interface Skew {
  readonly service: Service;
  /** The highest and lowest task count on an eligible node. */
  readonly most: number;
  readonly fewest: number;
  /** Why the service is skipped. Null if it can be rebalanced. */
  readonly why: string | null;
}

/** Returns the unbalanced services, sorted by name. A non-empty `names` limits the search. */
export function skewedServices({ nodes, services, tasks }: Workload, names: readonly string[] = []): Skew[] {
  const active = activeTasks(tasks);
  const wanted = services.filter(
    ({ name, mode }) => mode === 'replicated' && (names.length === 0 || names.includes(name)),
  );
  return wanted
    .flatMap((service): Skew[] => {
      const own = active.get(service.id) ?? [];
      const eligible = nodes.filter((node) => unschedulableReason({ ...service, perNode: 0 }, node, []) === null);
      const counts = eligible.map(({ id }) => own.filter(({ node }) => node === id).length);
      const [most, fewest] = [Math.max(0, ...counts), Math.min(Infinity, ...counts)];
      return most - fewest < 2 ? [] : [{ service, most, fewest, why: skipReason(service) }];
    })
    .toSorted((a, b) => (a.service.name < b.service.name ? -1 : 1));
}

function skipReason({ updating, writes, labels }: Service): string | null {
  if (updating) return 'is being updated';
  return writes && labels[SURGE_LABEL] !== 'allow' ? `writes to a mount and is not labeled ${SURGE_LABEL}=allow` : null;
}
