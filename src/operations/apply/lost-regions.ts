/** Keeps an outdated cluster file from undoing a relocation. */
import { BeltError } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import { lostMachines, mayBeBilled } from '../../planning/machines/deferred.ts';
import { isWithinPlace, onDriver, relocateFlags } from '../../planning/recovery/relocate-regions.ts';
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
  const placesOf = (groups: Readonly<Record<string, GroupEntry>>): string[] =>
    Object.values(groups).flatMap((group) =>
      [group.regions ?? []].flat().map((region) => onDriver(region, group.driver ?? driver)),
    );
  const applied = placesOf(groupState.current.groups);
  refuseUnfinished(
    lost,
    placesOf(declared.groups).filter((place) => applied.includes(place)),
  );

  const added = placesOf(declared.groups).filter((place) => !applied.includes(place));
  const machines = Object.values(ws.cluster().state.machines);
  const unused = added.filter((place) => !machines.some(({ datacenter }) => isWithinPlace(datacenter, place)));
  const inTheWay = lost.filter(({ machine }) => unused.some((place) => isWithinPlace(machine.datacenter, place)));
  if (inTheWay.length === 0) return;

  const places = [...new Set(inTheWay.map(({ machine }) => machine.datacenter))].join(', ');
  throw new BeltError('refused', `The cluster file would move nodes back to ${places}, which was declared lost`, {
    hint: {
      commands: [cmd`belt swarm status`],
      text: `Get the file that the recovery updated: the groups are now in ${[...new Set(applied)].join(', ')}. To move back, first remove the lost machines there.`,
    },
  });
}
