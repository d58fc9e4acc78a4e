/** Warns about a join that gives a declared group more nodes than its count, because the surplus is then destroyed. */
import { defaultNames, maxCountOf } from '../../planning/groups/specification.ts';
import { expandRanges } from '../../range/expand.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { StoredGroups } from '../declaration/group-state.ts';

export async function warnOfFullGroups(
  ws: WorkspaceView,
  swarm: Swarm,
  { groups }: StoredGroups,
  joiners: readonly string[],
): Promise<void> {
  for (const [group, entry] of Object.entries(groups)) {
    const names = new Set(expandRanges((entry.names ?? defaultNames(group, entry)).split(' ')));
    if (!joiners.some((name) => names.has(name))) continue;

    const { nodes } = await swarm.cluster('cluster.nodes', {});
    const members = new Set([...nodes.map(({ name }) => name), ...joiners].filter((name) => names.has(name)));
    const limit = maxCountOf(entry);
    if (members.size <= limit) continue;

    ws.tell(
      'group_full',
      `Group ${group} will have ${members.size} nodes, but the cluster file allows ${limit}. The controller or the next belt apply destroys the surplus. To keep it, enlarge the group in the file, and run belt apply.`,
    );
  }
}
