/** Spreads a group's machines over its regions, and chooses where to add or remove the next one. Pure. */
import type { Group } from './group.ts';
import type { ObservedMember } from './observed-state.ts';

/** Returns the index of the group's region that a machine is in, or -1. */
export function regionOf({ regions }: Pick<Group, 'regions'>, { place }: Pick<ObservedMember, 'place'>): number {
  // A cloud can report a zone that was not requested, or omit one that was.
  return regions.findIndex(
    (region) => place === region || place.startsWith(`${region}/`) || region.startsWith(`${place}/`),
  );
}

/** Drops regions that overlap an earlier one. */
export function distinctRegions(regions: readonly string[]): string[] {
  return regions.filter((place, at) => regionOf({ regions }, { place }) === at);
}

/** Returns why the machine must be replaced, as a phrase that follows "is". Null if it is up to date. */
export function outdatedReason(group: Group, member: ObservedMember): string | null {
  if (group.outdated.has(member.name)) return "outside the group's names range";
  if (member.mark !== null && member.mark !== group.mark) return 'based on an outdated machine spec';
  return regionOf(group, member) === -1 ? `in ${member.place}, which is not one of the group's regions` : null;
}

/** Counts the group's machines in each of its regions. */
function counts(group: Group, members: readonly ObservedMember[]): number[] {
  return group.regions.map((_, region) => members.filter((member) => regionOf(group, member) === region).length);
}

/**
 * Chooses regions for `more` machines: those that lack the most managers, or have the fewest workers. The share of a
 * full region moves elsewhere with `spread: prefer`, and is skipped otherwise.
 */
export function nextRegions(
  group: Group,
  members: readonly ObservedMember[],
  more: number,
  isFull: (region: string) => boolean,
): string[] {
  const { regions, layout, spread } = group;
  const current = counts(group, members);
  const chosen: string[] = [];
  for (let left = more; left > 0; left -= 1) {
    const open = regions.flatMap((region, at) =>
      spread === 'prefer' && layout === null && isFull(region) ? [] : [at],
    );
    const load = (at: number): number => (current[at] ?? 0) - (layout?.[at] ?? 0);
    const [first, ...others] = open;
    if (first === undefined) break;
    const at = others.reduce((best, one) => (load(one) < load(best) ? one : best), first);
    current[at] = (current[at] ?? 0) + 1;
    const region = regions[at] ?? '';
    if (!isFull(region)) chosen.push(region);
  }
  return chosen;
}

/**
 * Chooses the members to remove first: outdated, then unhealthy, then drained, then those without data. Ties go to the
 * fullest region and the last name.
 */
export function chooseForRemoval(
  group: Group,
  members: readonly ObservedMember[],
  amount: number,
  isHealthy: (member: ObservedMember) => boolean,
): ObservedMember[] {
  const current = counts(group, members);
  const left = members.map((member) => ({
    member,
    region: regionOf(group, member),
    rank: rankOf(group, member, isHealthy(member)),
  }));
  const load = ({ region }: { readonly region: number }): number => current[region] ?? 0;
  const leaving: ObservedMember[] = [];
  while (leaving.length < amount && left.length > 0) {
    const next = left.reduce((best, one) => ((best.rank - one.rank || load(one) - load(best)) >= 0 ? one : best));
    left.splice(left.indexOf(next), 1);
    current[next.region] = load(next) - 1;
    leaving.push(next.member);
  }
  return leaving;
}

function rankOf(group: Group, member: ObservedMember, isHealthy: boolean): number {
  const { drained = false, keepsData = false } = member.node ?? {};
  // A machine cannot be destroyed while its provider is down.
  const isHeld = keepsData || member.outage !== undefined;
  return (outdatedReason(group, member) === null ? 8 : 0) + (isHealthy ? 4 : 0) + (drained ? 0 : 2) + (isHeld ? 1 : 0);
}
