/** belt's own labels on Docker's nodes. Pure. */

const PLACE = {
  driver: 'belt.driver',
  datacenter: 'belt.datacenter',
  region: 'belt.region',
  size: 'belt.size',
} as const;

/** Makes an engine apply its node's configuration again. The reconciler removes it. */
export const REFRESH_LABEL = 'belt.refresh';

/** Returns the labels that describe a node's location, for `--constraint node.labels.belt.datacenter==…`. */
export function placeLabels(node: Readonly<Record<keyof typeof PLACE, string | null>>): Record<string, string> {
  const labels: Record<string, string> = {};
  for (const [field, label] of Object.entries(PLACE) as [keyof typeof PLACE, string][]) {
    const value = node[field];
    if (value !== null) labels[label] = value;
  }
  return labels;
}

/** The labels that are not belt's own. */
export function withoutPlace(labels: Readonly<Record<string, string>>): Record<string, string> {
  const own = new Set<string>([...Object.values(PLACE), REFRESH_LABEL]);
  return Object.fromEntries(Object.entries(labels).filter(([key]) => !own.has(key)));
}
