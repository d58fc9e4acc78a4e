/** Keeps a recovery from taking a worker out of a swarm that is still running. */
import { BeltError, cmd } from '../../errors.ts';
import type { ManagerAddress } from '../../schemas/shapes.ts';
import type { AgentHandle } from './agent-handle.ts';

/**
 * Throws `refused` if this worker's leader answers. `successors` are the managers that request the worker. They may
 * take it if one of them is its manager already, as after a forced rebuild.
 */
export async function requireLeaderLost(
  { identity, session }: AgentHandle,
  successors: readonly ManagerAddress[] = [],
): Promise<void> {
  const leaderId = session?.current()?.manager;
  if (session === null || leaderId === undefined) return;
  if (successors.some(({ id }) => identity.managers.some((known) => known.id === id))) return;

  // A session outlives a dead leader by several seconds.
  const membership = await session.call('member.membership', {}).catch(() => null);
  if (membership === null) return;

  const { machine } = identity.config;
  const leader = membership.managers.find(({ id }) => id === leaderId)?.name ?? leaderId;
  throw new BeltError('refused', `${machine} belongs to a running swarm, whose leader is ${leader}`, {
    machine,
    hint: cmd`belt swarm status`,
  });
}
