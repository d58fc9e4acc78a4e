/** Gives autoscaled groups their current size in place of a declared count. */
import type { Resize } from '../../planning/autoscaling/decide.ts';
import { settleSizes } from '../../planning/autoscaling/sizes.ts';
import { NO_SCALING, type ScalingState } from '../../planning/autoscaling/state.ts';
import { withCount } from '../../planning/groups/group.ts';
import type { ObservedState } from '../../planning/groups/observed-state.ts';
import { readScaling, scalingRecord } from '../../swarm/autoscaling/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { GroupContext } from './context.ts';
import { readControllerStatus } from '../../swarm/controller/status.ts';

export const NO_AUTOSCALER =
  'Groups with autoscale follow the load only while a controller runs. To install one, run belt controller install.';

/** Warns if nothing is installed that would scale the groups. */
export async function warnWithoutAutoscaler({ ws, desired }: GroupContext): Promise<void> {
  if (!desired.groups.some(({ autoscale }) => autoscale)) return;
  if ((await withSwarm(ws, ws.cluster(), readControllerStatus))?.heals !== true) ws.tell('group_wait', NO_AUTOSCALER);
}

/**
 * Returns the context for one round or plan. Under the lease, it also stores the sizes. Only the check that decided to
 * shrink a group passes `leaving`, so no later command acts on an outdated decision.
 */
export async function withSizes(
  ctx: GroupContext,
  observed: ObservedState,
  leaving: readonly string[] = [],
): Promise<GroupContext> {
  const { ws, desired, groupState } = ctx;
  const { history, former } = groupState.current;
  if (![...desired.groups, ...Object.values(former)].some(({ autoscale }) => autoscale)) return ctx;
  const settle = (state: ScalingState): ScalingState => settleSizes(state, desired, observed, history);
  const load = (swarm: Swarm): Promise<ScalingState | null> =>
    ws.choice.leased === true ? scalingRecord.update(swarm, settle) : readScaling(swarm).then(settle);
  const state = (observed.voters.length === 0 ? null : await withSwarm(ws, ws.cluster(), load)) ?? settle(NO_SCALING);
  const groups = desired.groups.map((group) => {
    const [scale, entry] = [state.groups[group.name], ctx.declared.groups[group.name]];
    if (!group.autoscale || scale === undefined || entry === undefined) return group;
    const going = scale.leaving.filter((name) => leaving.includes(name));
    const sized = withCount(group, entry, scale.target - going.length);
    return going.length === 0 ? sized : { ...sized, leaving: going, movesVolumes: false };
  });
  return { ...ctx, desired: { ...desired, groups } };
}

/** Reports and journals a decision. `on` has the machines or the service that it concerns. */
export function announce(ws: Workspace, swarm: Swarm, on: readonly string[], why: string): Promise<void> {
  ws.tell('group_step', why);
  return journalDecision(swarm, { action: 'autoscale', on, why });
}

export async function announceResizes(ws: Workspace, swarm: Swarm, resizes: readonly Resize[]): Promise<void> {
  for (const { group, from, to, why } of resizes)
    await announce(ws, swarm, group.names, `scale group ${group.name} from ${from} to ${to}: ${why}`);
}
