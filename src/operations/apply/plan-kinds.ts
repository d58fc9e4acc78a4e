/** Plans the resource kinds of a cluster file. */
import { scopeOf } from '../../planning/groups/outages.ts';
import path from 'node:path';

import { KINDS } from '../resources/kinds.ts';
import type { ApplyInput, KindApply, KindInput, KindPlan, ResourceKind } from '../declaration/resource-kind.ts';
import type { ObservedState } from '../../planning/groups/observed-state.ts';
import { addAmounts } from '../../planning/groups/prices.ts';
import type { GroupContext } from '../groups/context.ts';
import { orderable } from '../groups/offers.ts';

export interface PlannedKind extends KindPlan {
  readonly kind: ResourceKind;
  readonly input: KindInput;
}

export async function planKinds(
  { ws, sections, declared, groupState, offers, file = ws.home.folder }: GroupContext,
  { outages = [] }: ObservedState,
): Promise<PlannedKind[]> {
  const input = {
    ws,
    sections,
    folder: path.dirname(file),
    groups: declared.groups,
    appliedGroups: groupState.current.groups,
    orders: [...offers].flatMap(([group, own]) => orderable(own).map(({ asked }) => ({ ...asked, group }))),
    unavailable: outages.map(scopeOf),
  };
  const planned: PlannedKind[] = [];
  for (const kind of KINDS) planned.push({ kind, input, changes: [], ...(await kind.plan?.(input)) });
  return planned;
}

export const totalPrice = (kinds: readonly KindPlan[]): NonNullable<KindPlan['price']> => ({
  before: addAmounts(kinds.map(({ price }) => price?.before ?? {})),
  after: addAmounts(kinds.map(({ price }) => price?.after ?? {})),
});

/** The phases of one kind, with their argument. */
export interface KindRun extends KindApply {
  readonly input: ApplyInput;
}

export function kindRuns(kinds: readonly PlannedKind[], isChanged: boolean): KindRun[] {
  return kinds.map(({ kind, input, changes, configuration = [], waits = [] }) => ({
    ...kind.apply,
    input: {
      ...input,
      changes: { own: changes.length + configuration.length > 0, any: isChanged },
      hasWaits: waits.length > 0,
    },
  }));
}
