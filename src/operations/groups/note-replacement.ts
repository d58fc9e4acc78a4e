/** Follows a `belt swarm replace` whose replacement is in another datacenter. */
import { namesOf } from '../../planning/groups/specification.ts';
import { placesOfGroups } from '../../planning/recovery/relocate-groups.ts';
import { hasPlace } from '../../planning/recovery/undone.ts';
import { publishFacts } from '../../workspace/facts/publish.ts';
import { noteMoves } from '../../workspace/facts/recoveries.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { GroupState } from '../declaration/group-state.ts';

/**
 * Warns if the replacement is outside the regions of the old node's group. The move is recorded, so that the former
 * cluster file is refused once the group has the new region.
 */
export async function noteReplacement(ws: Workspace, old: string, next: string): Promise<void> {
  const { machines } = ws.cluster().state;
  const from = machines[old]?.datacenter;
  const to = machines[next]?.datacenter;
  if (from === undefined || to === undefined || from === to) return;

  const { driver } = await ws.settings();
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    const { groups } = (await GroupState.read(swarm)).current;
    const [name, group] = Object.entries(groups).find((entry) => namesOf(...entry).includes(old)) ?? [];
    if (group === undefined || hasPlace(placesOfGroups([group], driver), to)) return;

    ws.tell(
      'left_behind',
      `${next} is in ${to}, outside the regions of group ${name}, so the next apply or healing moves the node back. To keep it there, add the region to the cluster file and apply it.`,
    );
    noteMoves(ws, [{ from, to }]);
    await publishFacts(ws, swarm);
  });
}
