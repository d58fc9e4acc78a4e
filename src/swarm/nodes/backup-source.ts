/** Chooses the manager whose swarm directory a backup copies. Pure. */
import * as v from 'valibot';

import { hostOf } from '../../net/addresses.ts';
import { quorumOf } from '../../planning/topology/quorum.ts';
import { ApiNode } from '../../planning/docker/objects.ts';
import { isVoting, toMember } from '../../planning/engines/members.ts';

/** A Docker manager on one of the cluster's machines. */
export interface DockerManager {
  readonly machine: string;
  readonly nodeId: string;
  /** The address that it advertises, without a port. */
  readonly address: string;
  readonly isLeader: boolean;
  readonly reachable: boolean;
}

export const ApiManagers = v.array(
  v.object({ ...v.pick(ApiNode, ['ID', 'ManagerStatus']).entries, Status: v.optional(ApiNode.entries.Status) }),
);

/** Parses the managers in `GET /nodes`. `machines` maps Docker IDs to names. Throws if the list is invalid. */
export function dockerManagers(list: unknown, machines: ReadonlyMap<string, string>): DockerManager[] {
  return v.parse(ApiManagers, list).flatMap((node) => {
    const { ID: nodeId, ManagerStatus: manager } = node;
    const machine = machines.get(nodeId);
    if (machine === undefined || manager == null) return [];
    const { Addr, Leader: isLeader } = manager;
    return [{ machine, nodeId, address: hostOf(Addr), isLeader, reachable: isVoting(toMember(node)) }];
  });
}

export interface SourceInput {
  readonly managers: readonly DockerManager[];
  /** The agents' leader, which is best spared the extra load. */
  readonly leader: string | null;
  /** The manager that the last backup was copied from. */
  readonly last: string | null;
}

/**
 * Returns the possible sources, best first: followers before leaders, and a different one than last time. The engine is
 * frozen for at most three seconds, which is too short to trigger an election.
 */
export function rankSources({ managers, leader, last }: SourceInput): DockerManager[] {
  const cost = ({ machine, isLeader }: DockerManager): number =>
    (isLeader ? 4 : 0) + (machine === leader ? 2 : 0) + (machine === last ? 1 : 0);
  return managers.filter(({ reachable }) => reachable).toSorted((a, b) => cost(a) - cost(b));
}

/** Whether Docker keeps quorum while one manager is frozen. */
export function canSpare(managers: readonly DockerManager[]): boolean {
  return managers.filter(({ reachable }) => reachable).length - 1 >= quorumOf(managers.length);
}
