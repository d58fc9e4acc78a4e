/**
 * Finds a manager whose identity Docker has given to a node that it was promoting. During an election, swarmkit can
 * attribute a forwarded request to the manager that forwarded it. The promotion then never finishes. Pure.
 */
import { type AgentProblem, agentProblem } from '../../schemas/agent-problem.ts';
import type { EngineNode } from './engine.ts';

/** A manager in belt's state whose agent answers, with its entry in Docker's list. */
export interface ListedManager {
  readonly name: string;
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
  return isSameMachine && manager.state === 'ready' && newcomer.state !== 'ready';
}

/** The newcomer took the Raft member of a follower. It lacks that member's log, so its engine crashes on every start. */
function crashesAs(manager: EngineNode, newcomer: EngineNode): boolean {
  return manager.reachability === 'unreachable' && manager.address === newcomer.address && newcomer.state !== 'ready';
}

function describe({ name, engine }: ListedManager, newcomer: ListedManager): string | undefined {
  if (hasNodeIdOf(engine, newcomer.engine) || crashesAs(engine, newcomer.engine))
    return `Docker mistakes ${newcomer.name} for ${name}. To repair both, run: belt swarm demote ${name} && belt bootstrap ${newcomer.name} && belt --host ${newcomer.name} docker swarm leave --force && belt swarm promote ${name} ${newcomer.name}`;
  if (hasRaftMemberOf(engine, newcomer.engine))
    return `Docker gave the place of ${name} in its quorum to a new manager. To repair both, run: belt swarm demote ${name} && belt swarm promote ${name}`;
  return undefined;
}

export function displacedManagers(managers: readonly ListedManager[]): AgentProblem[] {
  const members = managers.filter(({ engine }) => engine.reachability !== null);
  const newcomers = managers.filter(({ engine }) => engine.reachability === null);

  return members.flatMap((member) => {
    const [message] = newcomers.flatMap((newcomer) => describe(member, newcomer) ?? []);
    return message === undefined ? [] : agentProblem('displaced', message, member.name);
  });
}
