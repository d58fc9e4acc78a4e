/** Details for `belt group history`: the cost of steps, and why a group was paused. */
import type { Group } from '../../planning/groups/group.ts';
import type { DesiredState } from '../../planning/groups/observed-state.ts';
import type { Step } from '../../planning/steps/step.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { addAmounts, costAt, formatAmounts } from '../../planning/groups/prices.ts';

/** Adds the change in hourly price to steps that create or destroy machines, if the price is known. */
export function withCost(
  steps: readonly Step[],
  { groups }: Pick<DesiredState, 'groups'>,
  placeOf: (name: string) => string | undefined = () => undefined,
): readonly Step[] {
  return steps.map((step) => {
    if (step.do !== 'create' && step.do !== 'destroy') return step;
    const on = new Set(step.on);
    const costs = groups.map((group) =>
      costAt(
        group,
        group.names.flatMap((name) => (on.has(name) ? (placeOf(name) ?? '') : [])),
      ),
    );
    const price = formatAmounts(addAmounts(costs));
    return price === ''
      ? step
      : { ...step, why: `${step.why}; costs ${price}/hour ${step.do === 'create' ? 'more' : 'less'}` };
  });
}

/** Journals each paused group with its reason. */
export async function journalPauses(
  ws: Workspace,
  groups: readonly Pick<Group, 'name' | 'names'>[],
  pauses: Readonly<Record<string, string>>,
): Promise<void> {
  const paused = groups.filter(({ name }) => pauses[name] !== undefined);
  if (paused.length === 0) return;
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    for (const { name, names } of paused)
      await journalDecision(swarm, { action: 'pause', on: names, why: pauses[name] ?? '' });
  });
}
