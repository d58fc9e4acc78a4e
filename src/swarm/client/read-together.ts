/**
 * Has a manager run reads that depend on each other, in one round trip. The steps only predict what the caller's own
 * code reads next. That code gets a client which answers from the observation, and sends any other request as usual.
 * A wrong prediction or a failed read therefore costs time, and changes no result.
 */
import * as v from 'valibot';

import { CALLS } from '../../swarm-agent/protocol/calls.ts';
import { type ReadStep, readKey } from '../../swarm-agent/protocol/relay-calls.ts';
import type { EngineRequest } from './engine-call.ts';
import type { NodeRow } from './nodes.ts';
import type { Observation } from './relay-client.ts';
import type { Swarm } from './swarm.ts';

/** A client without `observe` sends each read itself. */
export type Observer = Partial<Pick<Swarm, 'observe'>>;

const Json = v.pipe(v.string(), v.parseJson());

/** Docker's API, with the GET requests of `observation` answered from it. */
export function replayEngine(swarm: Pick<Swarm, 'engine'>, observation: Observation | null): Pick<Swarm, 'engine'> {
  return {
    engine: async (request: EngineRequest) => {
      const isPlain = request.method === 'GET' && request.exact !== true;
      const response = v.safeParse(Json, isPlain ? observation?.get(request.path)?.toString() : undefined);
      return response.success ? response.output : swarm.engine(request);
    },
  };
}

export const READ_NODES = { read: { call: 'cluster.nodes', params: {} } } as const satisfies ReadStep;

/** The response to {@link READ_NODES}. Null if the observation has no valid one. */
export function nodesIn(observation: Observation | null): readonly NodeRow[] | null {
  const body = observation?.get(readKey(READ_NODES.read));
  const list = v.safeParse(v.pipe(Json, CALLS['cluster.nodes'].result), body?.toString());
  return list.success ? list.output.nodes : null;
}

export async function readEngineTogether(
  swarm: Pick<Swarm, 'engine'> & Observer,
  steps: readonly ReadStep[],
): Promise<Pick<Swarm, 'engine'>> {
  return swarm.observe === undefined ? swarm : replayEngine(swarm, await swarm.observe(steps));
}

export async function readRecordsTogether(
  swarm: Pick<Swarm, 'cluster'> & Observer,
  steps: readonly ReadStep[],
): Promise<Pick<Swarm, 'cluster'>> {
  const observation = await swarm.observe?.(steps);
  if (observation == null) return swarm;

  const cluster = async (...args: Parameters<Swarm['cluster']>): Promise<unknown> => {
    const [call, params] = args;
    const body = call === 'notes.read' ? observation.get(readKey({ call, params: params as object })) : undefined;
    const note = v.safeParse(v.pipe(Json, CALLS['notes.read'].result), body?.toString());
    return note.success ? note.output : swarm.cluster(...args);
  };
  return { cluster: cluster as Swarm['cluster'] };
}
