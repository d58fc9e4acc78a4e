/** Keeps the labels and availability of a dead node for the machine that a later round creates in its place. */
import type { Group } from '../../planning/groups/group.ts';
import { namesInSteps } from '../../planning/steps/irreversible.ts';
import type { Step } from '../../planning/steps/step.ts';
import { withoutPins } from '../../planning/volumes/pin-label.ts';
import { notePendingNodes, updatePendingNodes } from '../../swarm/records/pending-nodes.ts';
import { type NodeChangeContext, settingsOf } from '../nodes/change-nodes.ts';
import { isSpotLabel } from '../../planning/nodes/spot.ts';
import type { ObservedState } from '../../planning/groups/observed-state.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';

/** A machine that gets the name later than this belongs to another change, ms. */
const SUCCESSION_MS = 3_600_000;

export function noteSuccessors(
  context: NodeChangeContext,
  groups: readonly Group[],
  steps: readonly Step[],
): Promise<void> {
  const manual = [...settingsOf(context, namesInSteps(steps, 'forget'))].flatMap(([name, { labels, availability }]) => {
    const group = groups.find(({ names }) => names.includes(name));
    if (group === undefined) return [];

    const isManual = ([key]: [string, string]): boolean =>
      !isSpotLabel(key) && !Object.hasOwn(group.labels, key) && !group.unlabels.includes(key);
    const settings = { labels: Object.fromEntries(Object.entries(withoutPins(labels)).filter(isManual)), availability };
    return [[name, settings] as const];
  });
  return notePendingNodes(context.access.swarm, new Map(manual), SUCCESSION_MS);
}

/** A group uses its lowest free name, which may not be that of the node that it replaces. */
export async function renameSuccessors(
  swarm: Swarm,
  { names }: Group,
  { members }: ObservedState,
  created: readonly string[],
): Promise<void> {
  await updatePendingNodes(swarm, (pending) => {
    const heirs = created.filter((name) => !pending.has(name));
    for (const [name, node] of [...pending]) {
      const isOrphan =
        node.cause === 'replaced' && names.includes(name) && !members.has(name) && !created.includes(name);
      const heir = isOrphan ? heirs.shift() : undefined;
      if (heir === undefined) continue;

      pending.set(heir, node);
      pending.delete(name);
    }
  });
}
