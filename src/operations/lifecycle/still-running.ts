/** Reads the result of a fence back at the end of a recovery. */
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import { failureText } from '../../machines/outcome-error.ts';
import { compressNames } from '../../range/compress.ts';
import { isSameMachine } from '../../machines/identity.ts';
import { fencedNodes } from '../../planning/machines/deferred.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { readDeferred } from '../../workspace/deferred-work.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { listFor } from '../deferred/fenced-nodes.ts';
import { decideFence } from '../../planning/lifecycle/fence.ts';
import { LIST_MS } from './fence.ts';

/**
 * The fenced nodes that their cloud lists as running, and that have not rejoined. They include those of an earlier run.
 * The machines of a region that was declared lost are no nodes any more, and no cloud lists an existing server.
 */
export async function findStillRunning(origin: WorkspaceView): Promise<string[]> {
  const ws = origin.with({});
  const recorded = ws.cluster().state.machines;
  const machines = fencedNodes(readDeferred(ws)).flatMap(({ machine, state }) =>
    state === 'running' && isSameMachine(recorded[machine.name], machine) ? machine : [],
  );
  if (machines.length === 0) return [];

  const running = decideFence(machines, await listFor(ws, machines, LIST_MS)).powerOff.map(({ name }) => name);
  if (running.length === 0) return [];

  const listed = await withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster('cluster.nodes', {})).catch(failureIn);
  ws.signal.throwIfAborted();
  if (isBeltError(listed)) return running;
  return running.filter((name) => !listed.nodes.some((node) => node.name === name && isAgentReady(node)));
}

/** The error that ends a recovery whose fence has left machines running. It includes `failure`. */
export function withStillRunning(failure: BeltError | null, names: readonly string[]): BeltError | null {
  if (names.length === 0) return failure;

  const lines = [
    `These machines have a successor, but their cloud still lists them as running: ${compressNames(names)}`,
  ];
  if (failure !== null) lines.push(failureText(failure));

  const text = "They may still serve clients. Retry the power-off with this command, or use the cloud's console.";
  return new BeltError('partly', lines.join('\n'), {
    cause: failure ?? undefined,
    hint: { commands: [cmd`belt network apply`], text, verbatim: true },
  });
}
