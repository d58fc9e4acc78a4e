/** Asks Docker about the nodes whose agents are not ready. `planning/nodes/liveness.ts` interprets the result. */
import * as v from 'valibot';

import { ApiNode, filtered } from '../../planning/docker/objects.ts';
import { engineLiveness, isAgentReady, mayRunTasks } from '../../planning/nodes/liveness.ts';
import type { NodeRow } from '../client/nodes.ts';
import { type EngineApi, readList } from '../stacks/read-stack.ts';

const NodeState = v.pick(ApiNode, ['ID', 'Status']);
/** With more IDs than this, the whole list is read. */
const FILTER_MAX = 100;

/**
 * Docker's IDs of the nodes among `rows` that neither leader hears from, so that their tasks no longer count. It sends
 * no request while every agent is ready, and rejects if Docker does not answer.
 */
export async function readLostNodes(swarm: EngineApi, rows: readonly NodeRow[]): Promise<Set<string>> {
  const suspects = rows.flatMap((row) =>
    row.dockerId === null || isAgentReady(row) ? [] : { ...row, id: row.dockerId },
  );
  if (suspects.length === 0) return new Set();

  const path = suspects.length > FILTER_MAX ? '/nodes' : filtered('/nodes', { id: suspects.map(({ id }) => id) });
  const states = new Map((await readList(swarm, path, NodeState)).map(({ ID, Status }) => [ID, Status.State]));
  const lost = suspects.filter(({ id, status }) => !mayRunTasks({ status, engine: engineLiveness(states.get(id)) }));
  return new Set(lost.map(({ id }) => id));
}
