/** Lets a release give up the cluster lease while an autoscaled group grows for its tasks. */
import { failureIn } from '../../errors.ts';
import { START_MS } from '../../planning/groups/observed-state.ts';
import { readScaling } from '../../swarm/autoscaling/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { Deadline } from './deadline.ts';

/** How often one release waits for machines. A rolling update can require them one at a time. */
export const CAPACITY_WAITS_MAX = 20;
/** What an explicit timeout must leave for the next pass to reach its verdict. */
const VERDICT_MS = 30_000;

/** Ends a pass of a release. The next pass plans again. */
export class CapacityNeeded extends Error {
  /** The ID of the release that is waiting, if it has begun. */
  readonly release: string | null;

  constructor(release: string | null) {
    super('Some tasks fit on no node');
    this.release = release;
  }
}

/** Agents of an earlier release do not let a deploy token read this. */
export const hasScalingGroups = (swarm: Swarm): Promise<boolean> =>
  readScaling(swarm).then(
    ({ hasGroups }) => hasGroups,
    (error: unknown) => failureIn(error) && false,
  );

/** Resolves with whether the stack got capacity. The wait does not count against the default timeout. */
export async function awaitCapacity(
  ws: Workspace,
  stack: string,
  deadline: Deadline,
  healthyMs: number,
): Promise<boolean> {
  const { addCapacity } = await import('./add-capacity.ts');
  const timeoutMs = deadline.allowance(START_MS, deadline.verdictBy - healthyMs - VERDICT_MS);
  return deadline.excluding(() => addCapacity(ws, stack, timeoutMs));
}
