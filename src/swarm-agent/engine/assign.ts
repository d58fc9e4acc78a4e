/** What an engine is told to do when its agent reports how it stands. Pure. */
import type { Assignment, EngineReport } from '../protocol/engine-report.ts';

export interface Situation {
  /** The cluster's swarm, null before it is formed. */
  readonly swarm: { readonly workerToken: string } | null;
  /** The node that forms it. */
  readonly founder: string | null;
  /**
   * Whether the engine stands in a swarm that went on without it, or was removed from ours: it is never let in again as
   * that node, and its way back is to leave and join.
   */
  readonly staleManager: boolean;
  /** Docker's id of the node as the cluster plane knows it. */
  readonly dockerId: string | null;
  /** Where Docker's reachable managers listen, `host` or `host:port`. */
  readonly managers: readonly string[];
  /** The node is a manager in belt's state, and Docker lists it outside its Raft group. */
  readonly awaitsPromotion?: boolean;
  /** Chosen for overlay networks; empty for Docker's own choice. */
  readonly pools: readonly string[];
}

/**
 * Whether Docker has no node ID, and refuses to join until it is asked to leave. It stays `active` after a leave that
 * timed out, and in `error` after a join that timed out and then failed in the background.
 */
function isStuck({ swarm, dockerId, byHand, expired }: EngineReport): boolean {
  const hasFailedJoin = swarm === 'error' && byHand !== true && expired == null;
  return dockerId === null && (swarm === 'active' || hasFailedJoin);
}

/**
 * Every node joins as a worker, drained: labels come first, then the role (one manager at a time, its agent before it),
 * then work. An engine that is in a swarm already is left there: whether it is the right one shows when its id is in
 * the list.
 */
export function assign(node: string, report: EngineReport, situation: Situation): Assignment {
  if (situation.staleManager && report.swarm !== 'inactive') return { act: 'leave' };
  // A manager looks stuck for a moment during a rebuild, so this only applies to a new node of a working swarm.
  if (isStuck(report) && situation.dockerId === null && situation.managers.length > 0) return { act: 'leave' };
  const wait = { act: 'none', settled: report.dockerId !== null && report.dockerId === situation.dockerId } as const;
  if (report.swarm !== 'inactive')
    return situation.awaitsPromotion && !report.isManager ? { ...wait, promoteThrough: [...situation.managers] } : wait;
  if (situation.swarm === null) return situation.founder === node ? { act: 'init', pools: [...situation.pools] } : wait;
  return situation.managers.length === 0
    ? wait
    : { act: 'join', token: situation.swarm.workerToken, managers: [...situation.managers] };
}

/**
 * Who forms the swarm: an engine that is a swarm's manager already (made by hand: adopted), else the agents' leader,
 * else any manager with an engine. Null: none can, or an engine that is locked may be the swarm's manager. A founder
 * that reports stays the founder, so that a new leader does not form a second swarm.
 */
export function chooseFounder(
  current: string | null,
  leader: string,
  managers: readonly string[],
  reports: ReadonlyMap<string, EngineReport>,
): string | null {
  const usable = managers.filter((id) => ['inactive', 'active'].includes(reports.get(id)?.swarm ?? ''));
  const inSwarm = usable.find((id) => reports.get(id)?.isManager === true);
  if (inSwarm !== undefined) return inSwarm;
  if (managers.some((id) => reports.get(id)?.swarm === 'locked')) return null;
  if (current !== null && usable.includes(current)) return current;
  return usable.includes(leader) ? leader : (usable[0] ?? null);
}
