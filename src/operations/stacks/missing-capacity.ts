/** Lets a release give up the cluster lease while an autoscaled group grows for its tasks. */
import { failureIn } from '../../errors.ts';
import { START_MS } from '../../planning/groups/observed-state.ts';
import { readScaling } from '../../swarm/autoscaling/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { ReleasePause } from '../declaration/release-kind.ts';
import type { Deadline } from '../../workspace/deadline.ts';

/** How often one release waits for machines. A rolling update can require them one at a time. */
const CAPACITY_WAITS_MAX = 20;
/** What an explicit timeout must leave for the next pass to reach its verdict. */
const VERDICT_MS = 30_000;

export class CapacityWaits {
  readonly #deadline: Deadline;
  readonly #healthyMs: number;
  #left = CAPACITY_WAITS_MAX;

  constructor(deadline: Deadline, healthyMs: number) {
    this.#deadline = deadline;
    this.#healthyMs = healthyMs;
  }

  async mayGrow(swarm: Swarm): Promise<boolean> {
    if (this.#left === 0) return false;
    const scaling = await readScaling(swarm).catch(failureIn);
    return 'hasGroups' in scaling && scaling.hasGroups;
  }

  /** The wait does not count against the default timeout. `release` is the ID of the release, if it has begun. */
  pause(stack: string, release: string | null): ReleasePause {
    const deadline = this.#deadline;
    return new ReleasePause('Some tasks fit on no node', release, async (ws) => {
      const { addCapacity } = await import('./add-capacity.ts');
      const timeoutMs = deadline.allowance(START_MS, deadline.verdictBy - this.#healthyMs - VERDICT_MS);
      const hasGrown = await deadline.excluding(() => addCapacity(ws, stack, timeoutMs));
      // Without capacity, the next pass fails with Docker's reason and rolls back.
      this.#left = hasGrown ? this.#left - 1 : 0;
    });
  }
}
