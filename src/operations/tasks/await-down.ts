/** Waits until Docker has noticed that machines are off. Until then, it reports their tasks as running. */
import { lookFor } from '../../concurrency/poll.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { mayHoldData, readClusterWorkload } from '../volumes/inspect.ts';

/** Docker marks a node as down after three missed heartbeats of 5 s. */
const WAIT = { forMs: 30_000, everyMs: 1_000 } as const;

/** Returns at once without quorum, or if the machines had no tasks. */
export async function awaitDown(ws: WorkspaceView, names: readonly string[]): Promise<void> {
  if (!mayHoldData(ws.cluster(), names)) return;
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    if ((await swarm.survey()).leader === null) return;
    const isNoticed = async (): Promise<true | null> => {
      const { rows, workload } = await readClusterWorkload(swarm);
      const stopped = new Set(rows.filter(({ name }) => names.includes(name)).map(({ dockerId }) => dockerId));
      const ready = new Set(workload?.nodes.filter((node) => node.ready && stopped.has(node.id)).map(({ id }) => id));
      return workload?.tasks.some(({ node, state }) => state === 'running' && ready.has(node ?? '')) ? null : true;
    };
    await ws.during('look', 'Waiting for Docker to mark the nodes as down', null, () =>
      lookFor(isNoticed, WAIT, ws.signal),
    );
  });
}
