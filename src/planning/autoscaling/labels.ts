/** The service labels that control autoscaling. Pure. */
import { durationMs } from '../../input/duration.ts';
import type { ApiSpec } from '../docker/objects.ts';

type Labels = Readonly<Record<string, string>>;

const PREFIX = 'belt.autoscale.';
/** With the value `false`, autoscaling never moves the service's tasks, and keeps their nodes. */
export const MOVE_LABEL = `${PREFIX}move`;
const KEYS = ['min', 'max', 'cpu', 'down_after'];
const REPLICAS_MAX = 10_000;

export interface ReplicaPolicy {
  readonly min: number;
  readonly max: number;
  /** The target for each task, in percent of its CPU limit, or of one core if it has none. */
  readonly cpu: number;
  readonly downAfterMs: number;
}

export const autoscaleLabels = (labels: Labels): Record<string, string> =>
  Object.fromEntries(Object.entries(labels).filter(([key]) => key.startsWith(PREFIX)));

/** Returns null if the labels do not ask for scaling, and the reasons as one string if they are invalid. */
export function replicaPolicy(labels: Labels): ReplicaPolicy | string | null {
  const { [MOVE_LABEL]: move = 'true', ...own } = autoscaleLabels(labels);
  const problems = ['true', 'false'].includes(move) ? [] : [`${MOVE_LABEL} must be true or false`];
  if (Object.keys(own).length === 0) return problems[0] ?? null;
  for (const key of Object.keys(own))
    if (!KEYS.includes(key.slice(PREFIX.length))) problems.push(`${key.slice(0, 60)} is not a known label`);
  const number = (key: string, text: string | undefined, most: number): number => {
    if (/^[1-9]\d*$/.test(text ?? '') && Number(text) <= most) return Number(text);
    problems.push(`${PREFIX}${key} ${text === undefined ? 'is required' : `must be a whole number from 1 to ${most}`}`);
    return Number.NaN;
  };
  const min = number('min', own[`${PREFIX}min`] ?? '1', REPLICAS_MAX);
  const max = number('max', own[`${PREFIX}max`], REPLICAS_MAX);
  const cpu = number('cpu', own[`${PREFIX}cpu`]?.replace(/%$/, '') ?? '70', 99);
  if (min > max) problems.push(`${PREFIX}min (${min}) is above ${PREFIX}max (${max})`);
  const delay = own[`${PREFIX}down_after`] ?? '5m';
  if (Number.isNaN(durationMs(delay))) problems.push(`${PREFIX}down_after must be a duration such as 90s, 5m or 1h`);
  return problems.length > 0 ? problems.join(', and ') : { min, max, cpu, downAfterMs: durationMs(delay) };
}

/** Like {@link replicaPolicy}, but invalid labels count as none. */
export function validPolicy(labels: Labels): ReplicaPolicy | null {
  const policy = replicaPolicy(labels);
  return typeof policy === 'string' ? null : policy;
}

export const clamp = (count: number, { min, max }: Pick<ReplicaPolicy, 'min' | 'max'>): number =>
  Math.min(max, Math.max(min, count));

/** Gives an autoscaled service its live replica count, within its new bounds. A count of 0 is never the controller's. */
export function withLiveReplicas<S extends ApiSpec>(wanted: S, live: ApiSpec | null): S {
  const [policy, current] = [validPolicy(wanted.Labels), live?.Mode.Replicated?.Replicas];
  if (policy === null || !current || !wanted.Mode.Replicated?.Replicas) return wanted;
  return { ...wanted, Mode: { Replicated: { ...wanted.Mode.Replicated, Replicas: clamp(current, policy) } } };
}
