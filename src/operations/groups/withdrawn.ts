/** Groups whose size or image the cloud has withdrawn since they were applied. Their machines keep running. */
import type { Group } from '../../planning/groups/group.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import type { Listener } from '../../workspace/listener.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { StoredGroups } from './group-state.ts';

/** Whether the group was last applied with this size and image. An unknown size or image that is new is a typo. */
export function wasApplied(
  { groups, isWhole }: StoredGroups,
  name: string,
  entry: GroupEntry,
  image: string | undefined,
): boolean {
  const applied = groups[name];
  return applied?.size === entry.size && applied?.image === (isWhole ? image : entry.image);
}

/** The controller rereads its groups at every interval, but warns only once. */
const WARNED = new WeakMap<Listener, Set<string>>();

export function warnOfWithdrawn(ws: Workspace, groups: readonly Group[]): void {
  const warned = WARNED.get(ws.listener) ?? new Set<string>();
  WARNED.set(ws.listener, warned);
  for (const { name, withdrawn } of groups) {
    const message = `Group ${name} cannot create machines: ${withdrawn}. Its running machines are not affected.`;
    if (withdrawn !== undefined && !warned.has(message)) ws.tell('group_withdrawn', message);
    warned.add(message);
  }
}
