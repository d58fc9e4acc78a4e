/** How destroyed machines were ordered. `belt rm` deletes a folder's record, but the managers keep theirs. */
import { failureIn, isBeltError } from '../../errors.ts';
import type { MachineRecord } from '../../state/state.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readSharedMachines } from '../../swarm/records/shared-machines.ts';
import { lastKnownRecords } from '../../swarm/volumes/data-record.ts';
import { GroupState, type StoredGroups } from '../declaration/group-state.ts';

/** The last records of `names`, also without quorum. Leaves out what is unavailable, so that it stops no recovery. */
export async function readFormerMachines(swarm: Swarm, names: readonly string[]): Promise<MachineRecord[]> {
  if (names.length === 0) return [];

  const shared = await readSharedMachines(lastKnownRecords(swarm)).catch(failureIn);
  return isBeltError(shared) ? [] : shared.flatMap(({ machine }) => (names.includes(machine.name) ? machine : []));
}

/** The declared groups, also without quorum. Empty if they are unavailable. */
export async function readFormerGroups(swarm: Swarm): Promise<StoredGroups['groups']> {
  const { leader } = await swarm.survey();
  const state = await GroupState.read(leader === null ? lastKnownRecords(swarm) : swarm).catch(failureIn);
  return isBeltError(state) ? {} : state.current.groups;
}
