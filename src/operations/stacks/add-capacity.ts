/** Gets machines for a deployment whose tasks fit on no node. */
import { within } from '../../concurrency/clock.ts';
import { lookFor } from '../../concurrency/poll.ts';
import { asBeltError, failureIn } from '../../errors.ts';
import { decideCapacity } from '../../planning/autoscaling/decide.ts';
import { isWanted } from '../../planning/docker/health.ts';
import { readScaling, scalingRecord } from '../../swarm/autoscaling/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { observeStack } from '../../swarm/stacks/read-stack.ts';
import { DRAIN_MS } from '../../swarm/tasks/drain.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { openAppliedContext } from '../groups/context.ts';
import { converge } from '../groups/converge.ts';
import { observe } from '../groups/observe.ts';
import { whyNoDelegate } from '../controller/delegate.ts';
import { announceResizes } from '../groups/group-sizes.ts';
import { scalingInput } from '../autoscaling/input.ts';

/**
 * Grows the groups itself, or waits for the controller if it has no access to the cloud. The caller must not hold the
 * lease. Returns false, after a warning with the reason, if the stack got no room within `timeoutMs`.
 */
export async function addCapacity(ws: Workspace, stack: string, timeoutMs: number): Promise<boolean> {
  const deadline = performance.now() + timeoutMs;
  let why: string | null | undefined = timeoutMs > 0 ? undefined : 'Too little of --timeout is left to add machines';
  if (why === undefined && ws.choice.grant === undefined) {
    const ports = { ...ws.ports, signal: within(Math.ceil(timeoutMs), ws.signal) };
    const limited = ws.with({}, ports);
    try {
      why = await withLease(limited, (leased) => grow(leased, stack, deadline), { waitMs: timeoutMs });
    } catch (error) {
      ws.signal.throwIfAborted();
      ws.tell(
        'stack_warning',
        `Failed to add machines: ${ports.signal.aborted ? 'timed out' : asBeltError(error).message}`,
      );
      if (ports.signal.aborted) return false;
    }
  }
  if (why === undefined) why = await awaitController(ws, stack, deadline);
  if (why !== null) ws.tell('stack_warning', why);
  return why === null;
}

async function pendingTasks(swarm: Swarm, stack: string): Promise<{ ID: string; ServiceID: string }[]> {
  return (await observeStack(swarm, stack, new Set())).tasks.filter((task) => isWanted(task) && task.NodeID === '');
}

/** Only creates and joins machines. Returns why it does not, or null. */
async function grow(ws: Workspace, stack: string, deadline: number): Promise<string | null> {
  const ctx = await openAppliedContext(ws);
  const { observed, view } = await observe(ctx);
  const decision = await withSwarm(ws, ws.cluster(), async (swarm) => {
    const services = (await pendingTasks(swarm, stack)).map(({ ServiceID }) => ServiceID);
    const [stored, now] = [await readScaling(swarm), ctx.groupState.now(ws.ports)];
    const capacity = decideCapacity(
      scalingInput({ ctx, observed }, view ?? { rows: [], workload: null }, [], stored, now),
      services,
    );
    if ('refused' in capacity) return capacity;
    await announceResizes(ws, swarm, capacity.resizes);
    await scalingRecord.update(swarm, () => capacity.state);
    return capacity;
  });
  if ('refused' in decision) return decision.refused;
  await converge(ctx, { action: 'apply', drainMs: DRAIN_MS, force: false, grows: decision.awaited }, deadline);
  return null;
}

/** The controller finds the pending tasks in its next check. Returns why none of them got a node, or null. */
async function awaitController(ws: Workspace, stack: string, deadline: number): Promise<string | null> {
  let before: readonly { readonly ID: string }[] | undefined;
  const check = async (swarm: Swarm): Promise<{ readonly why: string | null } | null> => {
    const [{ unplaceable }, pending] = [await readScaling(swarm), await pendingTasks(swarm, stack)];
    if (pending.length === 0) return { why: null };
    if (before === undefined && (await whyNoDelegate(swarm)) !== null)
      return { why: 'No group grows for this deployment, because no controller is active (belt controller install)' };
    before ??= pending;
    if (!pending.some(({ ID }) => unplaceable.includes(ID))) return null;
    const hasProgress = pending.length < before.length;
    return {
      why: hasProgress ? null : 'The controller cannot add a machine that fits the pending tasks (belt group ls)',
    };
  };
  const result = await ws.during('look', 'waiting for the controller to add machines', null, () =>
    lookFor(
      // The managers may be electing a leader.
      () => withSwarm(ws, ws.cluster(), check).catch((error: unknown) => failureIn(error) && null),
      { forMs: deadline - performance.now(), everyMs: 2_000 },
      ws.signal,
    ),
  );
  return result === null ? 'Timed out waiting for the controller to add machines' : result.why;
}
