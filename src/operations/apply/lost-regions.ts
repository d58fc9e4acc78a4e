/** Keeps a cluster file from creating nodes in a region that still has lost machines. */
import { BeltError } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import { lostMachines, mayBeBilled } from '../../planning/machines/deferred.ts';
import { placesOfGroups } from '../../planning/recovery/relocate-groups.ts';
import { isWithinPlace, relocateFlags } from '../../planning/recovery/relocate-regions.ts';
import type { LostMachine } from '../../state/deferred-entry.ts';
import { isDeclaredLost, readDeferred } from '../../workspace/deferred-work.ts';
import type { GroupContext } from '../groups/context.ts';

/** The groups follow a relocation only at its end. Until then, a plan would recreate the nodes in the lost region. */
function refuseUnfinished(lost: readonly LostMachine[], places: readonly string[]): void {
  const pending = lost.filter(({ machine }) => places.some((place) => isWithinPlace(machine.datacenter, place)));
  const rules = new Set(pending.flatMap(({ replacement }) => (replacement?.isDone === false ? replacement.rules : [])));
  if (rules.size === 0) return;

  throw new BeltError('refused', 'A relocation has not finished, and the cluster file still has the lost region', {
    hint: { commands: [cmd`belt swarm replace ${relocateFlags([...rules])}`], verbatim: true },
  });
}

/** Throws `refused` if the file adds a region that was declared lost, and still has only lost machines. */
export async function refuseLostRegions({ ws, declared, groupState }: GroupContext): Promise<void> {
  const lost = lostMachines(readDeferred(ws)).filter((one) => mayBeBilled(one) && isDeclaredLost(ws, one.machine));
  if (lost.length === 0) return;

  const { driver } = await ws.settings();
  const applied = placesOfGroups(Object.values(groupState.current.groups), driver);
  const wanted = placesOfGroups(Object.values(declared.groups), driver);
  refuseUnfinished(
    lost,
    wanted.filter((place) => applied.includes(place)),
  );

  const added = wanted.filter((place) => !applied.includes(place));
  const machines = Object.values(ws.cluster().state.machines);
  const unused = added.filter((place) => !machines.some(({ datacenter }) => isWithinPlace(datacenter, place)));
  const inTheWay = lost.filter(({ machine }) => unused.some((place) => isWithinPlace(machine.datacenter, place)));
  if (inTheWay.length === 0) return;

  const places = [...new Set(inTheWay.map(({ machine }) => machine.datacenter))].join(', ');
  throw new BeltError('refused', `The cluster file would move nodes back to ${places}, which was declared lost`, {
    hint: {
      commands: [cmd`belt swarm status`],
      text: `Get the file that the recovery updated: the groups are now in ${applied.join(', ')}. To move back, remove the lost machines there, and pass --revert.`,
    },
  });
}
