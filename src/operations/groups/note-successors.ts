/** Keeps the labels and availability of a dead node for the machine that a later round creates under its name. */
import { isDeepStrictEqual } from 'node:util';

import type { Group } from '../../planning/groups/group.ts';
import { namesInSteps } from '../../planning/steps/irreversible.ts';
import type { Step } from '../../planning/steps/step.ts';
import { withoutPins } from '../../planning/volumes/pin-label.ts';
import { notePendingNodes } from '../../swarm/records/pending-nodes.ts';
import { type NodeChangeContext, settingsOf } from '../nodes/change-nodes.ts';
import { isSpotLabel } from '../../planning/nodes/spot.ts';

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
    return isDeepStrictEqual(settings, { labels: {}, availability: 'active' }) ? [] : [[name, settings] as const];
  });
  return notePendingNodes(context.access.swarm, new Map(manual), SUCCESSION_MS);
}
