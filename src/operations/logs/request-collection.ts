/** Asks the controller to collect at once. The operator requires no access to the store for that. */
import { untilAborted, within } from '../../concurrency/clock.ts';
import { lookFor } from '../../concurrency/poll.ts';
import { BeltError, failureIn } from '../../errors.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { collectorFailure, collectorRecord, type LogStore, logStoreRecord } from './records.ts';

const MANAGERS_MS = 5_000;
const REMOVAL_MS = 45_000;

/** For commands that also work without the managers, and must not wait for them. Throws `timeout` or as the call does. */
export function readLogStoreQuickly(ws: WorkspaceView, swarm: RecordClient): Promise<LogStore | null> {
  const timedOut = (): BeltError =>
    new BeltError(ws.signal.aborted ? 'interrupted' : 'timeout', 'The managers did not respond');
  return untilAborted(logStoreRecord.value(swarm), within(MANAGERS_MS, ws.signal), timedOut);
}

/** Waits for a run that begins after this call. Returns why it failed, or null. */
export async function collectNow(ws: WorkspaceView, swarm: RecordClient, forMs: number): Promise<string | null> {
  const request = await collectorRecord.merge(swarm, (state, now) => ({ ...state, requestedAt: now }), ws.signal);
  const check = async () => {
    const state = await collectorRecord.value(swarm);
    return state.ranAt >= request.requestedAt ? state : null;
  };

  const state = await lookFor(check, { forMs, everyMs: 500 }, ws.signal);
  return state === null ? `the controller did not finish within ${Math.round(forMs / 1000)}s` : state.error;
}

/** False if the managers do not answer. A deploy token sees only the collector's record, and only while it is in use. */
export function isCollecting(ws: WorkspaceView, swarm: RecordClient): Promise<boolean> {
  const answer =
    ws.choice.grant === undefined
      ? readLogStoreQuickly(ws, swarm).then((store) => store?.isEnabled === true)
      : collectorRecord.read(swarm).then((stored) => stored.text !== null);
  return answer.catch((error: unknown) => failureIn(error) && false);
}

/** Never blocks a removal: a failure is a warning, and the next run records the gap. */
export async function collectBeforeRemoval(
  ws: WorkspaceView,
  swarm: RecordClient,
  { limitMs = REMOVAL_MS }: { readonly limitMs?: number } = {},
): Promise<void> {
  if (!(await isCollecting(ws, swarm))) return;

  const forMs = Math.max(0, Math.min(limitMs, REMOVAL_MS));
  const collect = async (): Promise<string | null> => {
    const stored = await collectorRecord.read(swarm);
    return collectorFailure(stored.value, stored.now ?? 0) ?? collectNow(ws, swarm, forMs);
  };
  const why = await collect().catch((error: unknown) => failureIn(error).message);
  if (why !== null) ws.tell('logs_omitted', `Failed to store the latest logs: ${why}`);
}
