/** Judges Docker's quorum from its list of nodes and the facts of the managers' engines. Pure. */
import { quorumOf } from '../topology/quorum.ts';
import type { DockerQuorum, ObservedEngines, ObservedNode } from './findings.ts';
import { isMember, isVoting, type ListedNode, quorumMargin } from './members.ts';

/** Docker's list, unless it comes from a manager that has since created or joined another swarm. */
export function ownList({ nodes, listed }: ObservedEngines): readonly ListedNode[] | null {
  const recorded = new Set(nodes.flatMap(({ dockerId }) => dockerId ?? []));
  return recorded.size === 0 || listed?.some(({ id }) => recorded.has(id)) ? listed : null;
}

/** Whether the engine runs under its recorded ID. Only a manager that waits for a leader is too slow for `/info`. */
function runsAsRecorded({ dockerId, facts }: ObservedNode): boolean {
  if (facts?.api !== 'up') return false;
  if (facts.info === null) return true;

  const { state, nodeId } = facts.info;
  return (state === 'active' || state === 'pending') && (nodeId === null || nodeId === dockerId);
}

/** Docker takes up to 20 s to notice what the facts show at once. A timeout proves nothing on a busy machine. */
const isAbsent = (node: ObservedNode): boolean =>
  node.facts !== null && node.facts.api !== 'timeout' && !runsAsRecorded(node);

/** Whether it is certain that this manager cannot continue the swarm from its own disk. */
export function lacksUsableState({ dockerId, facts }: ObservedNode): boolean {
  if (facts?.info == null || dockerId === null) return false;

  const { info, stored } = facts;
  if (info.state === 'error') return info.fault !== 'expired';
  if (info.state === 'inactive') return stored !== undefined && !(stored.hasLog && stored.nodeId === dockerId);
  // Docker promotes a node some time after belt does, and its only manager may fail before then.
  const isWorker = !info.isManager && stored?.nodeId === dockerId && !stored.hasLog;
  if (isWorker && info.state !== 'locked') return true;
  return info.state === 'active' && info.nodeId !== null && info.nodeId !== dockerId;
}

export interface QuorumVerdict {
  readonly quorum: DockerQuorum;
  readonly tolerance: number | null;
}

/** `hasWaited`: the time for an election has passed. */
export function judgeQuorum(observed: ObservedEngines, { hasWaited = false } = {}): QuorumVerdict {
  const listed = ownList(observed);
  const absent = new Set(observed.nodes.filter(isAbsent).map(({ dockerId }) => dockerId));
  const margin = quorumMargin(listed ?? [], (member) => isVoting(member) && !absent.has(member.id));
  if (margin >= 0) return { quorum: 'healthy', tolerance: margin };

  const managers = observed.nodes.filter(({ role, dockerId }) => role === 'manager' && dockerId !== null);
  if (managers.length === 0) return { quorum: 'unknown', tolerance: null };

  const required = quorumOf(listed?.filter(isMember).length || managers.length);
  const running = managers.filter(runsAsRecorded).length;
  const unseen = managers.filter(({ facts }) => facts === null).length;
  if (running + unseen < required || (hasWaited && running > 0)) return { quorum: 'lost', tolerance: 0 };
  return running >= required ? { quorum: 'electing', tolerance: 0 } : { quorum: 'unknown', tolerance: null };
}

interface Tolerance {
  readonly nodes: number;
  readonly datacenters: string[];
}

/** The smaller of belt's fault tolerance and Docker's. Which datacenters Docker can lose is then unknown. */
export function limitTolerance(own: Tolerance, docker: number | null): Tolerance {
  return docker === null || docker >= own.nodes ? own : { nodes: docker, datacenters: [] };
}
