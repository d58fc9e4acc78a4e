/** Docker has its own Raft group, which can have members that are not belt's managers. Pure. */
import { judgeLoss, type LossQuestion, type LossVerdict } from '../topology/quorum.ts';
import { isMember, isVoting, type Member } from './members.ts';

export interface DockerMembers {
  readonly nodes: readonly Member[];
  /** Machine names by Docker ID. */
  readonly names: ReadonlyMap<string, string>;
}

/** Applies a question about belt's managers to Docker's Raft members. */
export function judgeDockerLoss(question: LossQuestion, { nodes, names }: DockerMembers): LossVerdict {
  const members = nodes.filter(isMember);
  const nameOf = ({ id }: Member): string => names.get(id) ?? id;
  // Docker takes longer than belt to notice that a manager is down.
  const isDown = (name: string): boolean => question.voters.includes(name) && !question.reachable.includes(name);
  const reachable = members
    .filter(isVoting)
    .map(nameOf)
    .filter((name) => !isDown(name));

  const verdict = judgeLoss({ ...question, voters: members.map(nameOf), reachable });
  return verdict.allowed ? verdict : { allowed: false, reason: `Docker Swarm: ${verdict.reason}` };
}

/** The Raft members without a vote that are none of belt's managers. Each raises the quorum that Docker requires. */
export function leftoverMembers({ nodes, names }: DockerMembers, managers: readonly string[]): string[] {
  return nodes
    .filter((node) => isMember(node) && !isVoting(node))
    .map(({ id }) => names.get(id) ?? id)
    .filter((name) => !managers.includes(name));
}
