/** Stops the managers and tasks of lost machines that answer again. */
import { within } from '../../concurrency/clock.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { lostName } from '../../planning/machines/deferred.ts';
import type { LostMachine } from '../../state/deferred-entry.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { logInToLost, stopNode } from './reach-lost.ts';

const CONCURRENCY = 50;

/** Returns the machines that were stopped. `connectMs` is the time that all logins have together. */
export async function stopLostNodes(
  ws: WorkspaceView,
  lost: readonly LostMachine[],
  connectMs: number,
): Promise<LostMachine[]> {
  const deadline = within(connectMs, ws.signal);
  const stop = async (entry: LostMachine): Promise<LostMachine[]> => {
    await using connection = await logInToLost(ws, entry, deadline);
    if (connection === null) return [];

    await stopNode(ws, entry, connection);
    return [entry];
  };

  const outcomes = await runAll(lost, stop, { limit: CONCURRENCY, signal: ws.signal, nameOf: lostName });
  return outcomes.flatMap((outcome) => (outcome.ok ? outcome.value : []));
}
