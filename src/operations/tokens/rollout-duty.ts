import { whileFailing } from '../../concurrency/poll.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import type { TokenRollout } from '../../swarm-agent/protocol/token-rollout.ts';
import { CONFLICTS } from '../../swarm/records/cluster-record.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { Deadline } from '../../workspace/deadline.ts';
import { rolloutRecord } from '../../swarm/records/tokens.ts';

/** The controller's duty. It also finishes a request whose pipeline was cancelled, or whose controller has died. */
export async function runTokenRollout(ws: Workspace): Promise<null> {
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    const stored = await rolloutRecord.read(swarm);
    const request = stored.value;
    if (request?.result !== null) return;
    const { id, service, isUndo, timeoutMs } = request;
    const takenBy = `${ws.ports.env['BELT_CONTROLLER'] ?? 'keep'} ${stored.revision}`;
    if (isBeltError(await rolloutRecord.write(swarm, { ...request, takenBy }, stored).catch(failureIn))) return;
    const { restoreMembers, rollOut } = await import('../load-balancers/balanced-rollout.ts');
    using deadline = new Deadline(timeoutMs);
    const failure = await rollOut(ws, swarm, service, { deadline, by: 'endBy', isUndo }).catch(failureIn);
    if (failure !== undefined) await restoreMembers(ws);
    const result = failure?.message.slice(0, 8_000) ?? '';
    const finish = (now: TokenRollout | null): TokenRollout | null =>
      now?.id === id && now.takenBy === takenBy ? { ...now, result } : now;
    await whileFailing('refused', () => rolloutRecord.update(swarm, finish), CONFLICTS, ws.signal);
  });
  return null;
}
