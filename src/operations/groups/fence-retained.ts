/** Fences the unhealthy machines that a round keeps, and creates successors for. Others are destroyed first. */
import { machinesToFence } from '../../planning/groups/fence.ts';
import type { ObservedState } from '../../planning/groups/observed-state.ts';
import type { Round } from '../../planning/groups/round-planner.ts';
import { expandRanges } from '../../range/expand.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { fenceMachines, planFence } from '../lifecycle/fence.ts';
import type { GroupContext } from './context.ts';

export async function fenceRetained(
  { ws, groupState }: GroupContext,
  observed: ObservedState,
  round: Round,
): Promise<void> {
  const names = machinesToFence(round, observed, expandRanges(groupState.current.history.retained));
  const { machines } = ws.cluster().state;
  const plan = await planFence(
    ws,
    names.flatMap((name) => machines[name] ?? []),
  );

  const on = plan.powerOff.map(({ name }) => name);
  const decision = { action: 'stop', on, why: 'unreachable, and gets a replacement' };
  if (on.length > 0) await withSwarm(ws, ws.cluster(), (swarm) => journalDecision(swarm, decision));
  await fenceMachines(ws, plan);
}
