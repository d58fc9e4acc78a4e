/** Only the cluster file may change the size or image of a machine in a group. */
import { BeltError, cmd } from '../../errors.ts';
import { namesOf } from '../../planning/groups/specification.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { GroupState } from './group-state.ts';

/** Throws `refused` if one of the names belongs to a group. */
export async function requireUndeclared(swarm: Pick<Swarm, 'cluster'>, names: readonly string[]): Promise<void> {
  for (const [group, entry] of Object.entries((await GroupState.read(swarm)).current.groups)) {
    const groupNames = namesOf(group, entry);
    const name = names.find((one) => groupNames.includes(one));
    if (name !== undefined)
      throw new BeltError('refused', `${name} belongs to group ${group}, so the cluster file sets its size and image`, {
        machine: name,
        hint: { commands: [cmd`belt plan`], text: 'Edit belt.cluster.yml first.' },
      });
  }
}
