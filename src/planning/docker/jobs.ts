/** Jobs that Swarm must not repeat by itself: migrations, one-off tasks and scheduled jobs. Pure. */
import * as v from 'valibot';

import type { ApiService, ApiSpec, ApiTask } from './objects.ts';

/** A cron expression. */
export const SCHEDULE_LABEL = 'belt.schedule';
/** The {@link ScheduleState}. A controller claims a due time by writing it, at the version of the service that it read. */
const SCHEDULE_STATE_LABEL = 'belt.schedule.state';
/** Marks the temporary service of a one-off or scheduled run, and names the service that it copies. */
export const RUN_LABEL = 'belt.run';
/** The due time of a scheduled run's service. */
export const DUE_LABEL = 'belt.run.due';

/** Whether swarm-cronjob starts the service, by changing its replicas. */
export const isCronjob = (labels: Readonly<Record<string, string>>): boolean =>
  /^(1|t|true)$/i.test(labels['swarm.cronjob.enable'] ?? '');

/**
 * The restart policy of a job that runs once. With the condition `none`, a failed task frees its slot, and Docker's next
 * leader fills it. A replacement that waits for 100 days keeps the slot occupied instead.
 */
export const NO_RETRY = { Condition: 'on-failure', Delay: 100 * 86_400e9 } as const;

export const runsOnce = ({ TaskTemplate }: ApiSpec): boolean =>
  TaskTemplate.RestartPolicy?.['Delay'] === NO_RETRY.Delay;

/** A replicated job that runs this many tasks. With 0 it is idle: it keeps its logs, and nothing can start it again. */
export const withCompletions = <S extends ApiSpec>(spec: S, TotalCompletions: number): S =>
  spec.Mode.ReplicatedJob === undefined
    ? spec
    : { ...spec, Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions } } };

export const isIdle = ({ Mode }: ApiSpec): boolean => Mode.ReplicatedJob?.TotalCompletions === 0;

/** The tasks of a job's latest run. */
export const tasksOfRun = <T extends ApiTask>({ ID, JobStatus }: ApiService, tasks: readonly T[]): T[] =>
  tasks.filter((task) => task.ServiceID === ID && task.JobIteration?.Index === (JobStatus?.JobIteration?.Index ?? 0));

/** Milliseconds since 1970. */
const Time = v.pipe(v.number(), v.minValue(0), v.maxValue(1e14));
const ScheduleState = v.object({
  /** No due time up to this one starts a run. */
  after: Time,
  /** Set during a run, whose due time is `after`. */
  startedAt: v.optional(Time),
  /** The run has moved from its temporary service to the job's own. */
  isInPlace: v.optional(v.boolean()),
  last: v.optional(v.object({ dueAt: Time, endedAt: Time, error: v.nullable(v.string()) })),
});
export type ScheduleState = v.InferOutput<typeof ScheduleState>;

export function scheduleStateOf({ Labels }: ApiSpec): ScheduleState | null {
  const state = v.safeParse(v.pipe(v.string(), v.parseJson(), ScheduleState), Labels[SCHEDULE_STATE_LABEL]);
  return state.success ? state.output : null;
}

export const withScheduleState = <S extends ApiSpec>(spec: S, state: ScheduleState): S => ({
  ...spec,
  Labels: { ...spec.Labels, [SCHEDULE_STATE_LABEL]: JSON.stringify(state) },
});
