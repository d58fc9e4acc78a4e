/** The controller's duty for `belt.schedule`. A job runs in its own service, which has its registry login and its logs. */
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import {
  isCronjob,
  isIdle,
  NO_RETRY,
  SCHEDULE_LABEL,
  type ScheduleState,
  scheduleStateOf,
  tasksOfRun,
  withCompletions,
  withScheduleState,
} from '../../planning/docker/jobs.ts';
import { ApiService, filtered } from '../../planning/docker/objects.ts';
import { canonical } from '../../planning/stacks/live.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { updateService } from '../../swarm/services/service-update.ts';
import { observeStack, readList, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { mayHoldData } from '../volumes/inspect.ts';

/** Records the runs that have ended, and starts those that are due. Returns what has failed, or null. */
export async function runScheduledJobs(ws: Workspace): Promise<string | null> {
  const cluster = ws.cluster();
  if (!mayHoldData(cluster, Object.keys(cluster.state.machines))) return null;
  return withSwarm(ws, cluster, async (swarm) => {
    // Status reports by itself that Docker is missing or has no leader. The due times are kept.
    const services = await readList(swarm, filtered('/services', { label: [SCHEDULE_LABEL] }), ApiService).catch(
      (error: unknown) => failureIn(error) && [],
    );
    const failures: (readonly [name: string, why: string])[] = [];
    for (const service of services.filter(({ Spec }) => SCHEDULE_LABEL in Spec.Labels && !isCronjob(Spec.Labels))) {
      const why = await advanceJob(ws, swarm, service).catch((error: unknown) => failureIn(error).message);
      if (why !== null) failures.push([service.Spec.Name, why]);
    }
    const [first] = failures;
    return first === undefined
      ? null
      : `${failures.map(([name, why]) => `${name}: ${why}`).join('; ')}. Run: belt service logs ${first[0]}`;
  });
}

/** Returns the error of the job's last run, or null. */
export async function advanceJob(ws: Workspace, swarm: Swarm, service: ApiService): Promise<string | null> {
  const { parseSchedule, whenIdle, whenRunning } = await import('./schedule.ts');
  const { ID, Spec } = service;
  const schedule = parseSchedule(Spec.Labels[SCHEDULE_LABEL] ?? '');
  if (typeof schedule === 'string') throw new BeltError('config', `invalid ${SCHEDULE_LABEL}: ${schedule}`);
  if (Spec.Mode.ReplicatedJob === undefined)
    throw new BeltError('config', `${SCHEDULE_LABEL} requires a replicated job`);
  const now = ws.ports.now();
  let stored = scheduleStateOf(Spec);
  /** Does nothing if another controller has changed the state since it was read. */
  const write = async (state: ScheduleState, starts: boolean): Promise<void> => {
    await updateService(swarm, ID, (spec) => {
      if (canonical(scheduleStateOf(spec)) !== canonical(stored)) return null;
      const once = { ...spec, TaskTemplate: { ...spec.TaskTemplate, RestartPolicy: NO_RETRY } };
      return withScheduleState(withCompletions(once, Number(starts)), state);
    });
    stored = state;
  };
  if (!isIdle(Spec)) {
    const { tasks, downNodes } = await observeStack(swarm, { id: ID }, (await readNodeNames(swarm)).down);
    const ended = whenRunning(stored ?? { after: now }, tasksOfRun(service, tasks), downNodes, now);
    if (ended === null) return stored?.last?.error ?? null;
    await write(ended, false);
  }
  const next = stored === null ? { state: { after: now }, starts: false } : whenIdle(schedule, stored, now);
  const hasData = Spec.TaskTemplate.ContainerSpec?.Mounts?.some(({ Source }) => Source) === true;
  // The lease keeps a run from starting while its volume is moved or restored.
  if (next?.starts && hasData)
    await withLease(ws, () => write(next.state, true)).catch((error: unknown) => {
      if (!isBeltError(error, 'locked')) throw error;
    });
  else if (next !== null) await write(next.state, next.starts);
  return stored?.last?.error ?? null;
}
