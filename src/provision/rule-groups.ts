/** Maps rules to security groups: one for all machines, and one per other rule set. Groups are filled before use. */
import { fanOut } from '../concurrency/fan-out.ts';
import { RULE_SETS, type Rule, type RuleSet } from '../planning/network/rules.ts';
import { type PlannedPlace, type RuleChange, ruleSetOf } from './firewall.ts';

/** A security group whose new rules have been added, and whose old rules have yet to be removed. */
export interface OpenedGroup {
  readonly id: string;
  /** As in {@link RuleChange}. */
  readonly added: readonly string[];
  readonly removed: readonly string[];
  readonly foreign: readonly string[];
  /** Removes the rules in `removed`. */
  close(): Promise<void>;
}

/** A resource that has security groups: a machine or its port. */
export interface GroupHolder {
  /** The machine's ID, as in {@link PlannedMachine}. */
  readonly machine: string;
  readonly groups: readonly string[];
  change(groups: readonly string[]): Promise<void>;
}

/** A cloud's security group operations in one network. */
export interface SecurityGroupApi {
  /** Adds missing rules to the set's group, creating the group if required. Null if there is no group and no rule. */
  open(set: RuleSet, rules: readonly Rule[]): Promise<OpenedGroup | null>;
  /** Lists the cluster's machines or ports in the network. */
  holders(): Promise<readonly GroupHolder[]>;
}

/** How many machines are updated concurrently in each network. */
const CONCURRENCY = 8;

/** Updates the groups' rules and the machines' group memberships to match the plan. */
export async function applyByGroups(place: PlannedPlace, cloud: SecurityGroupApi): Promise<RuleChange> {
  const wanted = new Map<string, ReadonlySet<string>>();
  const opened: OpenedGroup[] = [];
  for (const set of RULE_SETS) {
    const { rules, machines } = ruleSetOf(place, set);
    const group = await cloud.open(set, rules);
    if (group === null) continue;
    opened.push(group);
    wanted.set(group.id, new Set(rules.length > 0 ? machines.map(({ id }) => id) : []));
  }
  // A rule that moves between groups is briefly in both, so its port never closes.
  const planned = new Set(place.machines.map(({ id }) => id));
  const holders = (await cloud.holders()).filter(({ machine }) => planned.has(machine));
  const regroup = async (holder: GroupHolder): Promise<never[]> => {
    const groups = groupsOf(holder, wanted);
    if (groups !== null) await holder.change(groups);
    return [];
  };
  for await (const _ of fanOut(holders, CONCURRENCY, regroup));
  for (const group of opened) await group.close();
  return {
    region: place.region,
    added: opened.flatMap(({ added }) => added),
    removed: opened.flatMap(({ removed }) => removed),
    foreign: opened.flatMap(({ foreign }) => foreign),
  };
}

/** Returns a machine's desired groups, or null if unchanged. Groups outside `wanted` are not belt's and are kept. */
export function groupsOf(
  { machine, groups }: Pick<GroupHolder, 'machine' | 'groups'>,
  wanted: ReadonlyMap<string, ReadonlySet<string>>,
): readonly string[] | null {
  const kept = groups.filter((id) => wanted.get(id)?.has(machine) ?? true);
  const more = [...wanted].filter(([id, members]) => members.has(machine) && !groups.includes(id)).map(([id]) => id);
  return more.length === 0 && kept.length === groups.length ? null : [...kept, ...more];
}
