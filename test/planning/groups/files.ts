/** Generates successive cluster files that change the names, sizes and regions of groups and their machines. */
import type { Group } from '../../../src/planning/groups/group.ts';
import type { DesiredState } from '../../../src/planning/groups/observed-state.ts';
import type { Pick } from './controllers.ts';
import { desiredStateOf } from './states.ts';

/** Returns the second value one time in four. */
const rarely = (pick: Pick, [usual, other]: readonly [string, string]): string => (pick(4) === 0 ? other : usual);

function randomDesiredState(pick: Pick): DesiredState {
  const regions = ['a', 'b', 'c', 'd'].slice(0, 2 + pick(3));
  const topology = [`1/1`, `3/${Math.min(3, regions.length)}`, `5/${Math.min(3, regions.length)}`][pick(3)] ?? '1/1';
  const parts = Number(topology.split('/')[1]);
  const update = { canary: 1 + pick(2), parallel: 1 + pick(3), surge: pick(3), healthy_for: '30s' };
  const desired = desiredStateOf({
    [rarely(pick, ['m', 'managers'])]: {
      role: 'manager',
      topology,
      regions: regions.slice(0, parts),
      size: ['1gb', '2gb'][pick(2)],
      names: rarely(pick, ['m[0:9]', 'n[0:9]']),
      update,
    },
    [rarely(pick, ['w', 'workers'])]: {
      count: 1 + pick(6),
      regions,
      size: ['1gb', '2gb'][pick(2)],
      names: rarely(pick, ['w[1:12]', 'v[1:12]']),
      labels: { v: String(pick(2)) },
      spread: rarely(pick, ['even', 'prefer']),
      update,
    },
    x: { count: pick(3), regions: ['a'], size: '1gb', names: 'x[1:4]', update },
  });
  const groups = desired.groups.map((group) => ({ ...group, pricePerHour: group.mark === '1gb' ? 1 : 2 }));
  // Replacing one or two managers requires an extra machine.
  const spare = topology.startsWith('1/') ? 2 : pick(2);
  const price = groups.reduce((sum, { count, pricePerHour }) => sum + count * pricePerHour, spare);
  return { ...desired, groups, priceMax: pick(3) === 0 ? price : null };
}

export class Files {
  /** For each group, its last definition and every machine name that it has used. */
  readonly #former = new Map<string, { readonly group: Group; readonly names: Set<string> }>();

  /** Returns the next desired state, including the groups and names left over from earlier files. */
  next(pick: Pick): DesiredState {
    const desired = randomDesiredState(pick);
    const owned = new Set(desired.groups.flatMap(({ names }) => names));
    const groups = desired.groups.map((group) => {
      const names = this.#former.get(group.name)?.names ?? new Set<string>();
      const outdated = [...names].filter((name) => !owned.has(name));
      this.#former.set(group.name, { group, names: new Set([...names, ...group.names]) });
      return { ...group, names: [...group.names, ...outdated], outdated: new Set(outdated) };
    });
    const owners = new Set(groups.flatMap(({ names }) => names));
    const removed = [...this.#former].filter(([name]) => !groups.some((one) => one.name === name));
    const leftoverGroups = removed.map(([, { group, names }]) => ({
      ...group,
      names: [...names].filter((name) => !owners.has(name)),
      ...({ role: 'worker', count: 0, layout: null, regions: [], mark: '' } as const),
    }));
    const machinesMax = removed.reduce((sum, [, { group }]) => sum + group.count, desired.machinesMax);
    // The limits must allow both manager groups at once.
    return {
      ...desired,
      groups: [...groups, ...leftoverGroups],
      machinesMax,
      priceMax: removed.length > 0 ? null : desired.priceMax,
    };
  }
}
