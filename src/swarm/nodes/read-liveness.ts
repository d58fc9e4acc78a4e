/** Adds Docker's view of nodes to belt's. `planning/nodes/liveness.ts` interprets the result. */
import * as v from 'valibot';

import { ApiNode, filtered } from '../../planning/docker/objects.ts';
import { engineLiveness, isAgentReady, mayRunTasks, type NodeLiveness } from '../../planning/nodes/liveness.ts';
import type { NodeRow } from '../client/nodes.ts';
import { type EngineApi, readList } from '../stacks/read-stack.ts';

const DockerNode = v.pick(ApiNode, ['ID', 'Status']);
/** With more IDs than this, the whole list is read. */
const FILTER_MAX = 100;

export type NodeState = NodeLiveness & { readonly name: string; readonly dockerId: string };

/** What both leaders report about those of `rows` that have an engine. Rejects if Docker does not answer. */
export async function readLiveness(swarm: EngineApi, rows: readonly NodeRow[]): Promise<NodeState[]> {
  const nodes = rows.flatMap(({ name, status, dockerId }) => (dockerId === null ? [] : { name, status, dockerId }));
  if (nodes.length === 0) return [];

  const path = nodes.length > FILTER_MAX ? '/nodes' : filtered('/nodes', { id: nodes.map(({ dockerId }) => dockerId) });
  const states = new Map((await readList(swarm, path, DockerNode)).map(({ ID, Status }) => [ID, Status.State]));
  return nodes.map((node) => ({ ...node, engine: engineLiveness(states.get(node.dockerId)) }));
}

/**
 * Docker's IDs of the nodes among `rows` that neither leader hears from, so that their tasks no longer count. It sends
 * no request while every agent is ready.
 */
export async function readLostNodes(swarm: EngineApi, rows: readonly NodeRow[]): Promise<Set<string>> {
  const suspects = await readLiveness(
    swarm,
    rows.filter((row) => !isAgentReady(row)),
  );
  return new Set(suspects.flatMap((node) => (mayRunTasks(node) ? [] : node.dockerId)));
}
