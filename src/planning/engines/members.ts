/** Counts the votes in Docker's Raft group, from Docker's list of nodes. Pure. */
import { quorumOf } from '../topology/quorum.ts';

/** An entry of Docker's list. */
export interface ListedNode {
  readonly id: string;
  /** Empty until the node has connected once. */
  readonly hostname: string;
  /** The role in the node's specification. Raft follows it later. */
  readonly role: 'manager' | 'worker';
  readonly state: 'ready' | 'down' | 'disconnected' | 'unknown';
  /** Null if the node is no member of the Raft group. */
  readonly reachability: 'leader' | 'reachable' | 'unreachable' | null;
  /** A member's Raft address, or the address from which a worker connects. */
  readonly address: string;
}

export type Member = Pick<ListedNode, 'id' | 'state' | 'reachability'>;

interface ApiMember {
  readonly ID: string;
  readonly Status?: { readonly State?: string | undefined } | undefined;
  readonly ManagerStatus?: { readonly Leader?: boolean; readonly Reachability?: string } | null | undefined;
}

const STATES = ['ready', 'down', 'disconnected'] as const;

function reachabilityOf(status: ApiMember['ManagerStatus']): Member['reachability'] {
  if (status == null) return null;
  if (status.Leader === true) return 'leader';
  return status.Reachability === 'reachable' ? 'reachable' : 'unreachable';
}

/** Converts an entry of `GET /nodes`. */
export const toMember = ({ ID, Status, ManagerStatus }: ApiMember): Member => ({
  id: ID,
  state: STATES.find((state) => state === Status?.State) ?? 'unknown',
  reachability: reachabilityOf(ManagerStatus),
});

export const isMember = ({ reachability }: Pick<Member, 'reachability'>): boolean => reachability !== null;

/** A member that is down can be listed as reachable, because a new engine answers at its address. It has no vote. */
export const isVoting = ({ state, reachability }: Member): boolean =>
  reachability === 'leader' || (reachability === 'reachable' && state !== 'down');

/** How many more members Docker can lose. Negative without a quorum. */
export function quorumMargin<T extends Member>(listed: readonly T[], votes: (member: T) => boolean = isVoting): number {
  const members = listed.filter(isMember);
  return members.filter(votes).length - quorumOf(members.length);
}

/** Whether the others keep a quorum among themselves. SwarmKit silently defers any other demotion. */
export const mayDemote = (target: Pick<Member, 'id'>, listed: readonly Member[]): boolean =>
  quorumMargin(listed.filter(({ id }) => id !== target.id)) >= 0;

/**
 * An engine that is killed during its demotion can rejoin Docker's Raft with its old certificate, and then stop its
 * manager. Docker considers that demotion complete, so only another promotion and demotion removes the member.
 */
export function isLeftoverMember(node: Member & Pick<ListedNode, 'role'>, listed: readonly Member[]): boolean {
  const isRunningWorker = node.role === 'worker' && node.state === 'ready';
  return isRunningWorker && node.reachability === 'unreachable' && mayDemote(node, listed);
}
