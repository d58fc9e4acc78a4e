import { randomBytes } from 'node:crypto';
import { whileFailing, lookFor } from '../../concurrency/poll.ts';
import { failureIn, isBeltError, BeltError } from '../../errors.ts';
import { TOKEN_LEASE } from '../../planning/tokens/lease.ts';
import { readControllerStatus } from '../../swarm/controller/status.ts';
import { type RecordClient, CONFLICTS } from '../../swarm/records/cluster-record.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { Deadline } from '../../workspace/deadline.ts';
import { activityRecord } from '../../swarm/controller/record.ts';
import { rolloutRecord } from '../../swarm/records/tokens.ts';

/** Longer than status allows, because a busy manager or a change of controller is worth waiting for. */
const HEARTBEAT_MS = 120_000;

/** Why the controller cannot change the cloud now, or null. */
export async function whyNoDelegate(swarm: RecordClient): Promise<string | null> {
  const [status, activity] = await Promise.all([readControllerStatus(swarm), activityRecord.read(swarm)]);
  return status?.heals && (activity.now ?? 0) - activity.value.heartbeatAt < HEARTBEAT_MS
    ? null
    : 'a deploy token changes it only through an active controller (belt controller install)';
}

/** Has the controller run `rollOut()`, and waits for the result. The caller holds the lease. Throws `failed`. */
export function delegateRollout(
  ws: Workspace,
  swarm: RecordClient,
  service: string,
  {
    deadline,
    by,
    isUndo = false,
  }: { readonly deadline: Deadline; readonly by: 'verdictBy' | 'endBy'; readonly isUndo?: boolean },
): Promise<void> {
  const wait = async (): Promise<void> => {
    // An earlier deployment may have left the service held back.
    const why = await whyNoDelegate(swarm);
    if (why !== null) throw new BeltError('failed', `Cannot update the load balancer, because ${why}`);
    const [id, timeoutMs] = [
      randomBytes(16).toString('hex'),
      Math.max(0, deadline.allowance(TOKEN_LEASE.holdMs, deadline[by])),
    ];
    // The agent fills in the stack.
    const request = { version: 1, id, service, stack: '', isUndo, timeoutMs, takenBy: null, result: null } as const;
    await whileFailing('refused', () => rolloutRecord.update(swarm, () => request), CONFLICTS, ws.signal);
    const check = async (): Promise<{ readonly failure: string } | null> => {
      const stored = await rolloutRecord.read(swarm).catch(failureIn);
      // The managers may be electing a leader.
      if (isBeltError(stored)) return null;
      const failure = stored.value?.id === id ? stored.value.result : 'another deployment replaced the request';
      return failure === null ? null : { failure };
    };
    const { failure } = (await lookFor(check, { forMs: timeoutMs, everyMs: 1_000 }, ws.signal)) ?? {
      failure: 'timed out',
    };
    if (failure !== '') throw new BeltError('failed', `The controller failed to replace the tasks: ${failure}`);
  };
  return ws.during('change', 'waiting for the controller to replace tasks behind the load balancer', null, () =>
    deadline.excluding(wait),
  );
}
