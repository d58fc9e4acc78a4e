/**
 * Finds a manager whose identity Docker has given to another node, the newcomer. During an election, swarmkit can
 * attribute a forwarded request to the manager that forwarded it. A promotion or demotion sends such requests, to renew
 * the node's certificate and to join Raft. The evidence is what the newcomer's own engine holds. Pure.
 */
import { type AgentProblem, agentProblem } from '../../schemas/agent-problem.ts';
import type { EngineFacts } from '../../schemas/engine-facts.ts';
import type { EngineNode } from './engine.ts';

/** A node whose agent answers, with its entry in Docker's list. */
export interface ListedNode {
  readonly name: string;
  /** The role in belt's state. */
  readonly role: EngineNode['role'];
  readonly engine: EngineNode;
  readonly facts: EngineFacts | null;
}

const nodeIdOf = ({ facts }: ListedNode): string | null => facts?.info?.nodeId ?? facts?.stored?.nodeId ?? null;
const addressOf = ({ facts }: ListedNode): string | null => facts?.info?.address ?? facts?.stored?.advertise ?? null;

/** The newcomer has a Raft log but no member of its own, and Docker has moved the manager's member to it. */
function hasRaftMemberOf(manager: ListedNode, newcomer: ListedNode): boolean {
  const { address } = manager.engine;
  const hasLog = newcomer.facts?.stored?.hasLog === true;
  return hasLog && address === addressOf(newcomer) && address !== (addressOf(manager) ?? address);
}

function describe(manager: ListedNode, newcomer: ListedNode): string | undefined {
  const { name, engine } = manager;
  const hasMember = hasRaftMemberOf(manager, newcomer);

  // The newcomer must leave to discard the manager's certificate, or the member's log, with which its daemon crashes.
  // After a mere restart, it would use that certificate to take the manager's Raft member too.
  if (nodeIdOf(newcomer) === engine.id || (hasMember && engine.reachability === 'unreachable'))
    return `Docker mistakes ${newcomer.name} for ${name}. To repair both, run: belt swarm demote ${name} && belt swarm replace ${newcomer.name} ${newcomer.name} && belt swarm promote ${name}`;
  if (hasMember)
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
