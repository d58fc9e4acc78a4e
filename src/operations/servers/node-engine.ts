/** Requests to the Docker Engine of one node. */
import { isBeltError } from '../../errors.ts';
import type { EngineReader } from '../../swarm-agent/protocol/local-engine.ts';
import type { EngineRequest } from '../../swarm/client/engine-call.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';

export interface NodeEngine {
  readonly get: EngineReader;
  send(method: EngineRequest['method'], path: string, body?: object): Promise<unknown>;
}

export function nodeEngine(swarm: Swarm, node: string): NodeEngine {
  const send: NodeEngine['send'] = (method, path, body) =>
    swarm.engineOn(swarm.endpoint(node), { method, path, ...(body && { body }) });

  const get: EngineReader = (path) =>
    send('GET', path).catch((error: unknown) => {
      // Docker refuses a valid GET request only if the object does not exist.
      if (isBeltError(error, 'engine') && !error.retryable) return null;
      throw error;
    });
  return { get, send };
}
