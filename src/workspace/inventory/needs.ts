/** How current a command's list of machines must be, and how long each source may take. */
import type { MachineFleet, Sweep } from '../../planning/machines/fleet.ts';
import type { Reconciliation } from '../../planning/machines/inventory.ts';
import type { ClusterState } from '../../state/state.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { BeltError } from '../../errors.ts';

/**
 * - `cached`: the folder alone.
 * - `quick`: also the managers, if one answers at once. For commands that operators use while the managers are down.
 * - `shared`: the managers, or else the clouds.
 * - `current`: the same, and a folder that has never contacted a machine takes those that the clouds list.
 * - `listed`: the managers and the clouds.
 * - `verified`: the same, with a longer wait for the clouds.
 */
export type InventoryNeed = 'cached' | 'quick' | 'shared' | 'current' | 'listed' | 'verified';

export interface InventoryOptions {
  /** An open connection to managers that have a quorum. */
  readonly swarm?: Pick<Swarm, 'cluster'> | undefined;
  /** Set at the start of a command. A folder that knows no manager then asks its machines for one. */
  readonly isFirst?: boolean;
  /** Whether the caller has just found the known managers unreachable. */
  readonly managersAreDown?: boolean;
  /** The clouds' lists, if the caller has just requested them. */
  readonly sweeps?: readonly Sweep[];
}

export interface Inventory {
  readonly machines: Readonly<ClusterState['machines']>;
  /** The clouds' lists beside those records. Null if the clouds were not asked, or took too long. */
  readonly fleet: MachineFleet | null;
  /** Why belt could not ask the clouds, such as a setting that requires trust. */
  readonly cloudFailure?: BeltError;
  /** A source that was not asked has not answered. */
  readonly answered: Reconciliation['answered'];
}

/** The time limits for a manager's handshake and for its answer, ms. */
export interface ManagerWait {
  readonly connectMs: number;
  readonly answerMs: number;
}

export function managerWait(need: InventoryNeed): ManagerWait {
  return need === 'quick' ? { connectMs: 600, answerMs: 800 } : { connectMs: 1_500, answerMs: 1_500 };
}

/** The time limit for the clouds' lists, ms. Long lists are paged and rate-limited. */
export function cloudWaitMs(need: InventoryNeed, machines: number): number {
  return need === 'verified' ? 30_000 + machines * 50 : 5_000;
}
