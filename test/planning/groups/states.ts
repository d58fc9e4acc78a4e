/** Desired and observed states for planner tests. */
import * as v from 'valibot';

import { toGroup } from '../../../src/planning/groups/group.ts';
import { Groups } from '../../../src/planning/groups/specification.ts';
import type { RoundPolicy, DesiredState, ObservedState } from '../../../src/planning/groups/observed-state.ts';

export const EMPTY_STATE: ObservedState = { voters: [], reachable: [], leader: null, members: new Map() };
export const RULES: RoundPolicy = { now: 0, attended: true, force: false };

/** Builds the desired state from declared groups. A machine's mark is its size. `outdated` lists former names. */
export function desiredStateOf(groups: Record<string, object>, outdated: Record<string, string[]> = {}): DesiredState {
  const entries = Object.entries(v.parse(Groups, groups));
  const parsed = entries.map(([name, entry]) =>
    toGroup(name, entry, {
      regions: ['a'],
      mark: entry.size,
      pricePerHour: null,
      unlabels: [],
      outdated: outdated[name] ?? [],
    }),
  );
  const machinesMax = parsed.reduce((sum, { count, update }) => sum + count + Math.max(1, update.surge), 0);
  return { groups: parsed, machinesMax, priceMax: null };
}
