/** Docker has its own Raft group, which can have members that are not belt's managers. Pure. */
import { judgeLoss, type LossQuestion, type LossVerdict } from './quorum.ts';

interface ListedNode {
  readonly ID: string;
  readonly ManagerStatus?: { readonly Reachability: string } | null | undefined;
}

export interface DockerMembers {
  readonly nodes: readonly ListedNode[];
  /** Machine names by Docker ID. */
  readonly names: ReadonlyMap<string, string>;
}

/** Applies a question about belt's managers to Docker's Raft members. */
export function judgeDockerLoss(question: LossQuestion, { nodes, names }: DockerMembers): LossVerdict {
  const members = nodes.filter(({ ManagerStatus }) => ManagerStatus != null);
  const nameOf = ({ ID }: ListedNode): string => names.get(ID) ?? ID;
  // Docker takes longer than belt to notice that a manager is down.
  const isDown = (name: string): boolean => question.voters.includes(name) && !question.reachable.includes(name);
  const reachable = members
    .filter(({ ManagerStatus }) => ManagerStatus?.Reachability === 'reachable')
    .map(nameOf)
    .filter((name) => !isDown(name));

  const verdict = judgeLoss({ ...question, voters: members.map(nameOf), reachable });
  return verdict.allowed ? verdict : { allowed: false, reason: `Docker Swarm: ${verdict.reason}` };
}

/** The unreachable Raft members that are none of belt's managers. Each raises the quorum that Docker requires. */
export function leftoverMembers({ nodes, names }: DockerMembers, managers: readonly string[]): string[] {
  return nodes
    .filter(({ ManagerStatus }) => ManagerStatus != null && ManagerStatus.Reachability !== 'reachable')
    .map(({ ID }) => names.get(ID) ?? ID)
    .filter((name) => !managers.includes(name));
}
