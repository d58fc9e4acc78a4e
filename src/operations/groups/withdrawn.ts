/** Groups whose size or image the cloud has withdrawn since they were applied. Their machines keep running. */
import type { Group } from '../../planning/groups/group.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import type { Listener } from '../../workspace/listener.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { StoredGroups } from '../declaration/group-state.ts';
import { groupDrivers, imageOn, regionsOn, sizesOn } from '../../planning/groups/providers.ts';
import type { Tolerance } from './offers.ts';

/**
 * What may be unavailable on a driver because it was valid when the group was last applied. An unknown size, image or
 * region that is new is a typo. `written` is the group as in the file, and `entry` has its defaults.
 */
export function toleranceOf(
  { groups, isWhole }: StoredGroups,
  name: string,
  { written, entry }: { readonly written: GroupEntry; readonly entry: GroupEntry },
  driver: string,
): Tolerance {
  const applied = groups[name];
  const isKept =
    applied !== undefined &&
    groupDrivers(applied, driver).includes(driver) &&
    imageOn(applied, driver) === imageOn(isWhole ? entry : written, driver);
  if (!isKept) return { withdrawn: [], outage: false };
  const sizes = sizesOn(entry, driver);
  const withdrawn = sizes.filter((size) => sizesOn(applied, driver).includes(size));
  const hasRegions = regionsOn(entry, driver).every((region) => regionsOn(applied, driver).includes(region));
  return { withdrawn, outage: hasRegions && withdrawn.length === sizes.length };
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
