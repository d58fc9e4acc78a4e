/** Enables a newer release's Raft commands once every manager supports them. */
import { BeltError, cmd } from '../../errors.ts';
import type { RaftGroup } from '../member/group.ts';
import { privateEndpointOf } from '../protocol/endpoint.ts';
import type { ManagerConnections } from '../rpc/manager-connections.ts';
import type { NodeRecord } from '../store/records.ts';

/** How long a manager may take to report the level that it supports, in ms. */
const QUERY_TIMEOUT_MS = 3_000;

/**
 * Raises the cluster's level before the leader writes a command of that level. Idempotent. Rejects with `refused` until
 * every manager reports that it supports the level.
 */
export async function raiseLevel(
  group: RaftGroup,
  peers: Pick<ManagerConnections, 'call'>,
  level: number,
): Promise<void> {
  const { cluster, nodes } = group.state.tables;
  if (cluster === null || cluster.level >= level) return;
  const others = [...nodes.values()].filter(({ id, role }) => role === 'manager' && id !== group.id);
  const lagging: LaggingManager[] = [];
  for (const node of others) {
    const { id, name, address } = node;
    const known = await peers
      .call({ id, name, address, near: privateEndpointOf(node) }, 'node.health', {}, { timeoutMs: QUERY_TIMEOUT_MS })
      .then((health) => health.level)
      .catch(() => null);
    if (known === null || known < level) lagging.push({ node, level: known });
  }
  if (lagging.length === 0) return void (await group.write(`level.${level}`, { type: 'cluster.level', level }));
  throw levelNotReachedError(lagging);
}

/** A manager that has not confirmed the required level. `level` is null if the manager is unreachable. */
interface LaggingManager {
  readonly node: NodeRecord;
  readonly level: number | null;
}

function levelNotReachedError(lagging: readonly LaggingManager[]): BeltError {
  const names = (managers: typeof lagging): string => managers.map(({ node }) => node.name).join(' ');
  const [old, unreachable] = [lagging.filter((one) => one.level !== null), lagging.filter((one) => one.level === null)];
  const reasons = [
    ...(old.length === 0 ? [] : [`the agent is too old on ${names(old)}`]),
    ...(unreachable.length === 0 ? [] : [`no response from ${names(unreachable)}`]),
  ];
  return new BeltError('refused', `This feature requires support on every manager: ${reasons.join('; ')}`, {
    retryable: old.length === 0,
    hint:
      old.length === 0 ? cmd`belt swarm status` : cmd`belt swarm upgrade --agent ${old.map(({ node }) => node.name)}`,
  });
}
