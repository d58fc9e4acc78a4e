/** Decides how a cluster file changes when existing servers are added. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { groupDrivers, HOSTS_DRIVER, withoutDriver } from '../groups/providers.ts';
import { type GroupEntry, namesOf } from '../groups/specification.ts';

export interface Addition {
  readonly groups: Readonly<Record<string, GroupEntry>>;
  /** The configured driver. */
  readonly driver: string;
  /** The names of all existing machines, and of the servers to add. */
  readonly machines: readonly string[];
  readonly names: readonly string[];
  readonly manager: boolean;
  readonly group?: string | undefined;
}

export interface AdditionPlan {
  readonly group: string;
  readonly region: string;
  /** The values to set below `groups`. */
  readonly edits: readonly (readonly [path: readonly string[], value: unknown])[];
}

function whyUnsuitable(entry: GroupEntry, { driver, manager }: Addition): string | null {
  if (entry.role !== (manager ? 'manager' : 'worker')) return `its role is ${entry.role}`;
  if (groupDrivers(entry, driver).some((one) => one !== HOSTS_DRIVER)) return 'its driver creates its machines';
  if (entry.autoscale !== undefined) return 'it scales automatically';
  if ([entry.regions].flat().length > 1) return 'it spans several regions';
  return (entry.size ?? 'any') === 'any' ? null : 'it selects hosts by size';
}

function defaultGroup(addition: Addition): string {
  const { groups, manager } = addition;
  const fitting = Object.entries(groups).flatMap(([name, entry]) =>
    (manager ? entry.role === 'manager' : whyUnsuitable(entry, addition) === null) ? name : [],
  );
  if (fitting.length > 1)
    throw new BeltError('usage', `Several groups have existing servers: ${fitting.join(', ')}. Specify --group.`);
  return fitting[0] ?? (Object.hasOwn(groups, 'workers') ? 'hosts' : 'workers');
}

/** Takes the names out of the other groups' ranges, such as `vps[1:9]`. */
function releaseNames({ groups, names, machines }: Addition, target: string): AdditionPlan['edits'] {
  return Object.entries(groups).flatMap(([group, entry]) => {
    const range = namesOf(group, entry);
    const claimed = names.filter((name) => range.includes(name));
    if (group === target || claimed.length === 0) return [];

    const members = claimed.filter((name) => machines.includes(name));
    if (members.length > 0)
      throw new BeltError('refused', `${compressNames(members)} already belongs to group ${group}`, {
        hint: cmd`belt group ls`,
      });
    const rest = range.filter((name) => !claimed.includes(name));
    return [rest.length === 0 ? ([[group], undefined] as const) : ([[group, 'names'], compressNames(rest)] as const)];
  });
}

/** The group gets exactly its machines and the new ones, so a rerun gives the same file. Throws `refused` or `usage`. */
export function planAddition(addition: Addition): AdditionPlan {
  const { groups, driver, machines, names, manager, group = defaultGroup(addition) } = addition;
  const entry = Object.hasOwn(groups, group) ? groups[group] : undefined;
  const ifMissing = manager ? 'it is not the group of the managers' : null;
  const why = entry === undefined ? ifMissing : whyUnsuitable(entry, addition);
  if (why !== null)
    throw new BeltError('refused', `Cannot add ${manager ? 'managers' : 'workers'} to group ${group}, because ${why}`, {
      hint: 'Specify another --group, or edit the cluster file and apply it.',
    });

  const edits = [...releaseNames(addition, group)];
  if (entry === undefined) {
    const source = driver === HOSTS_DRIVER ? { size: 'any' } : { driver: HOSTS_DRIVER };
    edits.push([[group], { names: compressNames(names), count: names.length, ...source, regions: HOSTS_DRIVER }]);
    return { group, region: HOSTS_DRIVER, edits };
  }

  const members = [...new Set([...namesOf(group, entry).filter((name) => machines.includes(name)), ...names])];
  edits.push([[group, 'names'], compressNames(members)]);
  edits.push(manager ? [[group, 'topology'], `${members.length}/1`] : [[group, 'count'], members.length]);
  return { group, region: withoutDriver([entry.regions].flat()[0] ?? HOSTS_DRIVER), edits };
}
