/** Chooses the services that move from busy nodes to a group's new ones, because Docker never rebalances. Pure. */
import { unschedulableReason } from '../tasks/place.ts';
import { SURGE_LABEL } from '../tasks/surge.ts';
import type { Service } from '../tasks/workload.ts';
import { validPolicy } from './labels.ts';
import { binOf, fits } from './packing.ts';
import type { Pool } from './pool.ts';
import { type Host, isMovable, type Load, MEASURES, type Snapshot, sum } from './snapshot.ts';
import type { ScalingState } from './state.ts';

/** How long a node counts as new. */
export const NEW_NODE_MS = 1_800_000;
/** For each group and check. */
const MOVES_MAX = 3;

export interface Move {
  readonly service: Service;
  /**
   * How many replicas to add for a moment. Docker starts them on the nodes with the fewest, and then removes tasks from
   * the nodes with the most. With 0, the counts are too even for that, and the service gets a rolling restart.
   */
  readonly extra: number;
  /** The busy node. */
  readonly from: string;
  readonly why: string;
}

function mayMove(service: Service, { tasks }: Snapshot): boolean {
  const { id, replicas, updating, hostPorts, writes, disposable, labels } = service;
  if (!isMovable(service) || updating || hostPorts.length > 0) return false;
  if (writes && !disposable && labels[SURGE_LABEL] !== 'allow' && validPolicy(labels) === null) return false;
  return tasks.get(id)?.filter(({ state }) => state === 'running').length === replicas;
}

/** A service moves at most once after a node has joined. `skipped` has the IDs of services that must not move. */
export function planMoves(
  { hosts, members, policy }: Pool,
  snapshot: Snapshot,
  { moved }: ScalingState,
  skipped: ReadonlySet<string>,
  now: number,
): Move[] {
  const ages = new Map(members.map(({ name, node }) => [name, node?.memberMs ?? Infinity]));
  const ageOf = ({ name }: Host): number => ages.get(name) ?? Infinity;
  /** 1 is the group's target. */
  const shareOf = ({ measured }: Host, load: Load | undefined = measured?.used): number =>
    measured && load ? Math.max(...MEASURES.map((key) => (100 * load[key]) / measured.total[key] / policy[key])) : 0;
  const ranked = hosts
    .flatMap((host) => (host.measured === null ? [] : { host, share: shareOf(host) }))
    .sort((a, b) => b.share - a.share);
  const fresh = ranked.filter(({ host, share }) => share < 1 && ageOf(host) < NEW_NODE_MS);
  const moves: Move[] = [];
  const seen = new Set(skipped);
  for (const busy of ranked)
    for (const { service, load } of busy.host.tasks.toSorted(
      (a, b) => shareOf(busy.host, b.load) - shareOf(busy.host, a.load),
    )) {
      const idle = fresh.at(-1);
      if (idle === undefined || moves.length === MOVES_MAX) return moves;
      const share = shareOf(busy.host, load);
      // A move must be worth a restart, and must not just make the new node the busy one.
      if (busy.share <= 1 || share < 0.02 || idle.share + share > busy.share - 0.1 || seen.has(service.id)) continue;
      seen.add(service.id);
      if ((moved[service.id] ?? 0) > now - ageOf(idle.host) || !mayMove(service, snapshot)) continue;
      const countOn = ({ tasks }: Host): number => tasks.filter((task) => task.service === service).length;
      const gap = countOn(busy.host) - countOn(idle.host);
      if (roomOn(idle.host, service, 1) === 0 || (gap < 2 && countOn(idle.host) > 0)) continue;
      const eligible = hosts.filter(({ node }) => unschedulableReason(service, node, []) === null);
      const even = Math.floor(sum(eligible, countOn) / eligible.length);
      const lacking = sum(eligible, (host) => roomOn(host, service, even - countOn(host)));
      const extra = gap < 2 ? 0 : Math.max(1, lacking);
      moves.push({
        service,
        extra,
        from: busy.host.name,
        why: `${busy.host.name} is busy, and ${idle.host.name} is new`,
      });
      busy.share -= share * Math.max(1, gap >> 1);
      idle.share += share * Math.max(1, gap >> 1);
      fresh.sort((a, b) => b.share - a.share);
    }
  return moves;
}

/** How many of `wanted` more tasks fit on the node. */
function roomOn({ node, tasks }: Host, service: Service, wanted: number): number {
  const services = tasks.map((task) => task.service);
  while (services.length - tasks.length < wanted && fits(binOf(node, services), service)) services.push(service);
  return services.length - tasks.length;
}
