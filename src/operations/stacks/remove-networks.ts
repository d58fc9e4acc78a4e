/** Removes the networks of a stack whose services have been removed. */
import * as v from 'valibot';

import { lookFor, pollUntil } from '../../concurrency/poll.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { filtered, STACK_LABEL } from '../../planning/docker/objects.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { removeUnlessInUse } from '../../swarm/stacks/objects.ts';
import { type EngineApi, readList, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import type { Workspace } from '../../workspace/workspace.ts';

/** A network is in use until the containers of the removed services have stopped. */
const networkWait = (stopMs: number) => ({ forMs: stopMs + 30_000, everyMs: 500 });
const Network = v.object({ Id: v.string(), Name: v.string() });
type Network = v.InferOutput<typeof Network>;

export const readStackNetworks = (engine: EngineApi, stack: string): Promise<Network[]> =>
  readList(engine, filtered('/networks', { label: [`${STACK_LABEL}=${stack}`] }), Network);

async function removeNetwork(ws: Workspace, swarm: Swarm, { Id, Name }: Network, stopMs: number): Promise<void> {
  // Docker reports success before the network is gone, and a deployment right after would then fail.
  const isRemoved = async (): Promise<boolean> => {
    await removeUnlessInUse(swarm, `/networks/${Id}`);
    return (await readList(swarm, filtered('/networks', { id: [Id] }), Network)).length === 0;
  };
  if (await pollUntil(isRemoved, Boolean, networkWait(stopMs), ws.signal)) return;
  ws.tell('left_behind', `Network ${Name} was not removed, because it is still in use`);
}

interface Removal {
  /** Docker's IDs of the nodes that ran the tasks. */
  readonly hosts: readonly string[];
  /** The names of further nodes to wait for. */
  readonly nodes?: readonly string[];
  /** How long the slowest task may take to stop, unless all have stopped. */
  readonly stopMs?: number;
}

/**
 * A node keeps its copy of a network until its containers have stopped, and rejects a new network of the same name.
 * This therefore also waits for the nodes.
 */
export async function removeStackNetworks(
  ws: Workspace,
  swarm: Swarm,
  stack: string,
  { hosts, nodes = [], stopMs = 0 }: Removal,
): Promise<void> {
  for (const network of await readStackNetworks(swarm, stack)) await removeNetwork(ws, swarm, network, stopMs);

  const [{ names, down }, kept] = await Promise.all([readNodeNames(swarm), readStackNetworks(swarm, stack)]);
  const awaitNode = async (node: string): Promise<void> => {
    const check = async (): Promise<true | null> => {
      const own = await readStackNetworks(
        { engine: (request) => swarm.engineOn(swarm.endpoint(node), request) },
        stack,
      );
      return own.every(({ Id }) => kept.some((network) => network.Id === Id)) || null;
    };
    if ((await lookFor(check, networkWait(stopMs), ws.signal)) === null)
      ws.tell(
        'left_behind',
        `${node} still has a network of stack ${stack}. A deployment may fail until its containers have stopped.`,
      );
  };
  const awaited = new Set([...nodes, ...hosts.flatMap((id) => (down.has(id) ? [] : (names.get(id) ?? [])))]);
  await runAll([...awaited], awaitNode, { limit: 50, signal: ws.signal, nameOf: (node) => node });
}
