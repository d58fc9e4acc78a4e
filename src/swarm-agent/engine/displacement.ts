/**
 * Finds a manager whose identity Docker has given to another node, the newcomer. During an election, swarmkit can
 * attribute a forwarded request to the manager that forwarded it. A promotion or demotion sends such requests, to renew
 * the node's certificate and to join Raft. Pure.
 */
import { type AgentProblem, agentProblem } from '../../schemas/agent-problem.ts';
import type { EngineNode } from './engine.ts';

/** A node whose agent answers, with its entry in Docker's list. */
export interface ListedNode {
  readonly name: string;
  /** The role in belt's state. */
  readonly role: EngineNode['role'];
  readonly engine: EngineNode;
}

/** The newcomer runs as the manager's Raft member, and the manager is cut off. Removing the member frees both. */
function hasRaftMemberOf(manager: EngineNode, newcomer: EngineNode): boolean {
  const isMemberUp = manager.reachability === 'reachable' || manager.reachability === 'leader';
  const isWaiting = newcomer.role === 'manager' && newcomer.state === 'ready';
  return isMemberUp && isWaiting && manager.state === 'down' && manager.address === newcomer.address;
}

/**
 * The newcomer connects under the manager's node ID, and its own entry is down. It must leave the swarm to discard its
 * certificate. After a mere restart, it would use that certificate to take the manager's Raft member too.
 */
function hasNodeIdOf(manager: EngineNode, newcomer: EngineNode): boolean {
  const isSameMachine = manager.hostname === newcomer.hostname && manager.connectsFrom === newcomer.address;
  return isSameMachine && manager.state === 'ready' && newcomer.state === 'down';
}

/** The newcomer took the Raft member of a follower. It lacks that member's log, so its engine crashes on every start. */
function crashesAs(manager: EngineNode, newcomer: EngineNode): boolean {
  return manager.reachability === 'unreachable' && manager.address === newcomer.address && newcomer.state === 'down';
}

function describe({ name, engine }: ListedNode, newcomer: ListedNode): string | undefined {
  if (hasNodeIdOf(engine, newcomer.engine) || crashesAs(engine, newcomer.engine))
    return `Docker mistakes ${newcomer.name} for ${name}. To repair both, run: belt swarm demote ${name} && belt swarm replace ${newcomer.name} ${newcomer.name} && belt swarm promote ${name}`;
  if (hasRaftMemberOf(engine, newcomer.engine))
    return `Docker gave the place of ${name} in its quorum to a new manager. To repair both, run: belt swarm demote ${name} && belt swarm promote ${name}`;
  return undefined;
}

export function displacedManagers(nodes: readonly ListedNode[]): AgentProblem[] {
  const members = nodes.filter(({ role, engine }) => role === 'manager' && engine.reachability !== null);
  const newcomers = nodes.filter(({ engine }) => engine.reachability === null);

  return members.flatMap((member) => {
    const [message] = newcomers.flatMap((newcomer) => describe(member, newcomer) ?? []);
    return message === undefined ? [] : agentProblem('displaced', message, member.name);
  });
}
