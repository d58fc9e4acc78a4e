/** Collects the input of an autoscaling decision. */
import type { ScalingInput } from '../../planning/autoscaling/decide.ts';
import { settleSizes } from '../../planning/autoscaling/sizes.ts';
import { snapshotOf } from '../../planning/autoscaling/snapshot.ts';
import type { ScalingState } from '../../planning/autoscaling/state.ts';
import { NO_HISTORY, type ObservedState } from '../../planning/groups/observed-state.ts';
import type { NodeUsage } from '../../planning/metrics/usage.ts';
import type { GroupContext } from '../groups/context.ts';
import type { ClusterWorkload } from '../volumes/inspect.ts';

export interface ObservedGroups {
  readonly ctx: GroupContext;
  readonly observed: ObservedState;
}

/** Without `groups`, the decision covers only services. */
export function scalingInput(
  groups: ObservedGroups | null,
  { rows, workload }: ClusterWorkload,
  usage: readonly NodeUsage[],
  stored: ScalingState,
  now: number,
): ScalingInput {
  const desired = groups?.ctx.desired ?? { groups: [], machinesMax: 0, priceMax: null };
  const observed = groups?.observed ?? { voters: [], reachable: [], leader: null, members: new Map() };
  const history = groups?.ctx.groupState.current.history ?? NO_HISTORY;
  const names = new Map(rows.map(({ dockerId, name }) => [dockerId ?? '', name]));
  return {
    desired,
    observed,
    history,
    snapshot: snapshotOf(workload ?? { nodes: [], services: [], tasks: [] }, names, usage),
    state: groups === null ? stored : settleSizes(stored, desired, observed, history),
    now,
    everyMs: 0,
    kept: new Set(),
  };
}
