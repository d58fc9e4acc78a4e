/** The `belt.` labels that a deploy token may set. belt acts on the others with an operator's rights. Pure. */
import type { LabelMap } from './grant.ts';

const FOR_USERS = [
  ...['belt.data', 'belt.backup.dump', 'belt.backup.pause', 'belt.schedule'],
  ...['min', 'max', 'cpu', 'down_after', 'move'].map((key) => `belt.autoscale.${key}`),
];
const SET_BY_DEPLOY = ['belt.definition', 'belt.extras', 'belt.one-time', 'belt.rollout', 'belt.schedule.state'];

const ALLOWED = {
  service: [...FOR_USERS, ...SET_BY_DEPLOY],
  volume: FOR_USERS,
  network: [],
  secret: ['belt.stack'],
  config: ['belt.stack'],
  release: ['belt.release.stack', 'belt.release.status', 'belt.release.services', 'belt.token'],
} satisfies Record<string, string[]>;

/** The keys in `labels` that a token may not set. It may keep a value that one of `existing` has. */
export function reservedLabels(
  place: keyof typeof ALLOWED,
  labels: LabelMap,
  existing: readonly LabelMap[] = [],
): string[] {
  const allowed: readonly string[] = ALLOWED[place];
  return Object.entries(labels ?? {})
    .filter(([key]) => key.startsWith('belt.') && !allowed.includes(key))
    .filter(([key, value]) => !existing.some((before) => before?.[key] === value))
    .map(([key]) => key);
}
