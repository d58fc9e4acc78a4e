/**
 * Docker hides the swarm's errors in its answers about networks. Without a leader, or on an engine that is no manager,
 * a list has only the engine's local networks, and every other network is "not found". Such an answer therefore counts
 * only if the same engine can read the swarm's state.
 */
import { isBeltError } from '../../errors.ts';
import { filtered } from '../../planning/docker/objects.ts';
import { type EngineRequest, NOT_FOUND } from './engine-call.ts';

type Engine = (request: EngineRequest) => Promise<unknown>;

/** Lists no service. The filter keeps the read apart from other checks, whose answers the command may have shared. */
async function requireLeader(engine: Engine, { path }: EngineRequest): Promise<void> {
  try {
    await engine({ method: 'GET', path: filtered('/services', { name: [path] }) });
  } catch (error) {
    if (!isBeltError(error, 'forbidden')) throw error;
  }
}

/** Wraps a manager's engine, so that its requests about networks fail like all others while it has no leader. */
export function withCheckedNetworks(engine: Engine): Engine {
  return async (request) => {
    if (/^\/networks(\?|$)/.test(request.path)) {
      const [list] = await Promise.all([engine(request), requireLeader(engine, request)]);
      return list;
    }

    try {
      return await engine(request);
    } catch (error) {
      if (request.path.startsWith('/networks/') && isBeltError(error, 'engine') && error.reason === NOT_FOUND)
        await requireLeader(engine, request);
      throw error;
    }
  };
}
