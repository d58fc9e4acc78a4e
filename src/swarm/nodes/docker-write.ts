/** Proves that Docker's Raft group works. Its node list is no proof: a member is "reachable" before it has the log. */
import * as v from 'valibot';

import { pause, systemClock, within } from '../../concurrency/clock.ts';
import { asBeltError, BeltError } from '../../errors.ts';
import { requestOn } from '../../swarm-agent/protocol/images.ts';
import { readLines } from '../../ssh/lines.ts';
import { retryConflicts } from '../client/conflicts.ts';
import type { Swarm } from '../client/swarm.ts';
import type { DockerManager } from './backup-source.ts';

/** The time limit for a write to reach one manager, ms. */
const PROOF_MS = 15_000;
/** The interval between writes while belt waits for an event, ms. */
const REPEAT_MS = 250;
const EVENT_BYTES_MAX = 65_536;

const StoredNode = v.object({
  Version: v.object({ Index: v.number() }),
  UpdatedAt: v.string(),
  Spec: v.looseObject({}),
});
const NodeEvent = v.pipe(v.string(), v.parseJson(), v.object({ timeNano: v.number() }));

type DockerApi = Pick<Swarm, 'engine'>;

async function readNode(api: DockerApi, id: string, signal: AbortSignal): Promise<v.InferOutput<typeof StoredNode>> {
  const node = v.safeParse(
    StoredNode,
    await api.engine({ method: 'GET', path: `/nodes/${encodeURIComponent(id)}` }, signal),
  );
  if (node.success) return node.output;
  throw new BeltError('engine', `Docker returned an invalid description of node ${id}`);
}

/** Stores a node's specification unchanged. This succeeds only if a majority of Docker's managers has the whole log. */
export function rewriteNode(api: DockerApi, id: string, signal: AbortSignal): Promise<void> {
  return retryConflicts(async () => {
    const { Version, Spec } = await readNode(api, id, signal);
    const path = `/nodes/${encodeURIComponent(id)}/update?version=${Version.Index}`;
    await api.engine({ method: 'POST', path, body: Spec }, signal);
  });
}

/**
 * Resolves when a new write has reached the manager. Docker forwards every other read to its leader, so only a
 * follower's events show its own copy of the state. Rejects with `engine`.
 */
export async function proveWriteReaches(
  swarm: Pick<Swarm, 'engine' | 'connect'>,
  { machine, nodeId, isLeader }: DockerManager,
  stop: AbortSignal,
): Promise<void> {
  const signal = within(PROOF_MS, stop);
  try {
    if (isLeader) await rewriteNode(swarm, nodeId, signal);
    else await awaitOwnEvent(swarm, { machine, nodeId }, signal);
  } catch (error) {
    stop.throwIfAborted();
    const cause = signal.aborted ? `timed out after ${PROOF_MS / 1000}s` : asBeltError(error).message;
    throw new BeltError('engine', `A Docker write did not reach ${machine}: ${cause}`, { machine, cause: error });
  }
}

async function awaitOwnEvent(
  swarm: Pick<Swarm, 'engine' | 'connect'>,
  { machine, nodeId }: Pick<DockerManager, 'machine' | 'nodeId'>,
  signal: AbortSignal,
): Promise<void> {
  // The handshake overlaps the write.
  const connecting = swarm.connect(machine, 'engine', signal);
  connecting.catch(() => undefined);
  const done = new AbortController();
  let repeating: Promise<void> | undefined;
  try {
    await rewriteNode(swarm, nodeId, signal);
    const writtenAt = Date.parse((await readNode(swarm, nodeId, signal)).UpdatedAt);
    repeating = repeatWrite(swarm, nodeId, AbortSignal.any([signal, done.signal]));

    // An event has the time that the leader stored with the write. `since=1` includes the events that have passed.
    const filters = encodeURIComponent(JSON.stringify({ type: ['node'], node: [nodeId] }));
    const events = await requestOn(await connecting, {
      method: 'GET',
      path: `/events?since=1&filters=${filters}`,
      signal,
    });
    for await (const line of readLines(events, EVENT_BYTES_MAX)) {
      const event = v.safeParse(NodeEvent, line);
      if (event.success && Math.round(event.output.timeNano / 1e6) >= writtenAt) return;
    }
    throw new Error('Docker ended its event stream');
  } finally {
    done.abort();
    (await connecting.catch(() => undefined))?.destroy();
    await repeating;
  }
}

/**
 * Writes until `signal` aborts. A new manager starts to report events some time after Docker lists it as reachable,
 * and never reports a write that it applied before then.
 */
async function repeatWrite(api: DockerApi, id: string, signal: AbortSignal): Promise<void> {
  for (;;) {
    await pause(systemClock, REPEAT_MS, signal);
    if (signal.aborted) return;

    // Only an event counts as proof, so a failed write is simply followed by the next.
    await rewriteNode(api, id, signal).catch(() => undefined);
  }
}
