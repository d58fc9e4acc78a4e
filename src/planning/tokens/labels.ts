/** The `belt.` labels that a deploy token may set. belt acts on the others with an operator's rights. Pure. */
import type { LabelMap } from './grant.ts';
import { beltLabel, type LabelPlace } from '../docker/belt-labels.ts';

function maySet(place: LabelPlace, key: string): boolean {
  const label = beltLabel(key);
  if (label?.setBy === 'deploy') return label.places.includes(place);
  // A service's label has no effect on a volume, so the deployment only warns of it.
  return label?.setBy === 'user' && label.places.includes(place === 'volume' ? 'service' : place);
}

/** The keys in `labels` that a token may not set. It may keep a value that one of `existing` has. */
export function reservedLabels(place: LabelPlace, labels: LabelMap, existing: readonly LabelMap[] = []): string[] {
  return Object.entries(labels ?? {})
    .filter(([key]) => key.startsWith('belt.') && !maySet(place, key))
    .filter(([key, value]) => !existing.some((before) => before?.[key] === value))
    .map(([key]) => key);
}
