/** What autoscaling remembers between checks. Times are the leader's, in ms since 1970. Pure. */
import * as v from 'valibot';

const Count = v.pipe(v.number(), v.integer(), v.minValue(0));

/** Every check since `since` has asked to scale in this direction, at least as far as `to`. */
const Trend = v.object({ direction: v.picklist(['up', 'down']), since: v.number(), to: Count });
export type Trend = v.InferOutput<typeof Trend>;

const GroupScale = v.object({
  /** Includes the nodes in `leaving` until they have left the swarm, so an interrupted removal changes nothing. */
  target: Count,
  leaving: v.array(v.string()),
  /** The removals in a row that did not finish. Each doubles the delay, because a drain disturbs tasks. */
  failures: v.optional(Count),
  trend: v.optional(Trend),
  /** What Docker reported for a node with the spec hash `mark`. It describes new nodes while the group is empty. */
  shape: v.optional(v.object({ mark: v.string(), cpus: v.number(), memory: v.number(), arch: v.string() })),
});
export type GroupScale = v.InferOutput<typeof GroupScale>;

export const ScalingState = v.object({
  version: v.literal(1),
  groups: v.optional(v.record(v.string(), GroupScale), {}),
  /** By service ID. */
  trends: v.optional(v.record(v.string(), Trend), {}),
  /** When each service was last moved to new nodes, by ID. */
  moved: v.optional(v.record(v.string(), v.number()), {}),
  /** The busy node of a move that has not finished. */
  movingFrom: v.optional(v.string()),
  /** About when the trends were last confirmed. */
  checkedAt: v.optional(v.number(), 0),
  /** What requires an operator, by `service/NAME` or `group/NAME`. */
  problems: v.optional(v.record(v.string(), v.string()), {}),
  /** Whether any group scales. A deploy token can read only this and `unplaceable`. */
  hasGroups: v.optional(v.boolean(), false),
  /** The ID of one pending task of each service that gets no machine. */
  unplaceable: v.optional(v.array(v.string()), []),
});
export type ScalingState = v.InferOutput<typeof ScalingState>;

export const NO_SCALING: ScalingState = v.parse(ScalingState, { version: 1 });

/** Continues or starts a trend from `from` towards `to`. It keeps the smallest change that any check asked for. */
export function followTrend(before: Trend | undefined, from: number, to: number, now: number): Trend | undefined {
  if (to === from) return undefined;
  const direction = to > from ? 'up' : 'down';
  const continues = before?.direction === direction && Math.sign(before.to - from) === Math.sign(to - from);
  if (!continues || before.since > now) return { direction, since: now, to };
  return { ...before, to: to > from ? Math.min(before.to, to) : Math.max(before.to, to) };
}

/** Scaling up starts above this percentage. The gap to {@link lowMark} prevents flapping. */
export const highMark = (target: number): number => Math.min(target * 1.1, (target + 100) / 2);

/** Scaling down must leave the use below this percentage. */
export const lowMark = (target: number): number => target * 0.9;
