/** Whether Docker's Swarm state is safe on the managers, so that older copies of it may be deleted. Pure. */
import type { EngineNode } from './engine.ts';
import type { BeltNode } from './reconcile.ts';
import { isVoting } from '../../planning/engines/members.ts';

type Node = Pick<BeltNode, 'role' | 'engine' | 'dockerId' | 'ready'>;

/** Every manager must answer, and be a reachable member of Docker's Raft group. Workers hold no Swarm state. */
export function isSwarmHealthy(nodes: readonly Node[], docker: readonly EngineNode[]): boolean {
  const members = docker.filter(({ role, reachability }) => role === 'manager' || reachability !== null);
  const isReachable = (member: EngineNode): boolean => member.state === 'ready' && isVoting(member);
  if (!members.some(({ reachability }) => reachability === 'leader') || !members.every(isReachable)) return false;

  return nodes
    .filter(({ role }) => role === 'manager')
    .every(({ ready, engine, dockerId }) => ready && (engine === 'none' || members.some(({ id }) => id === dockerId)));
}
