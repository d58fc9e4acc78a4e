/** The health rule of deployments, lists, status reports, the dashboard and metrics. Pure. */
import * as v from 'valibot';

import { type ApiService, type ApiSpec, type ApiTask, isJob, modeOf } from './objects.ts';

/** The service label of a one-time task that is not declared as a job. A deployment sets it when it sees the task finish. */
export const ONE_TIME_LABEL = 'belt.one-time';

const ENDED = new Set(['complete', 'failed', 'rejected', 'shutdown', 'orphaned', 'remove']);

export const hasEnded = ({ Status }: ApiTask): boolean => ENDED.has(Status.State);
export const isWanted = ({ DesiredState }: ApiTask): boolean =>
  !['shutdown', 'remove', 'orphaned'].includes(DesiredState);

/** Swarm keeps listing the tasks of a node that is down as running. */
export const isStranded = (task: ApiTask, down: ReadonlySet<string>): boolean =>
  task.Status.State === 'running' && down.has(task.NodeID);

export const isUpdating = ({ UpdateStatus }: ApiService): boolean =>
  UpdateStatus?.State === 'updating' || UpdateStatus?.State === 'rollback_started';

/** Whether Swarm leaves a task stopped after an exit with 0. */
export const staysExited = (spec: ApiSpec): boolean => (spec.TaskTemplate.RestartPolicy?.Condition ?? 'any') !== 'any';

/** Swarm also reports an exit with 0 after it has stopped an unhealthy container. */
export const hasHealthCheck = (spec: ApiSpec): boolean => spec.TaskTemplate.ContainerSpec?.['Healthcheck'] != null;

const WithPorts = v.object({ Ports: v.pipe(v.array(v.unknown()), v.nonEmpty()) });

/** Whether an exit with 0 can be intended. A service that publishes a port is a server, unless its label says otherwise. */
export function mayFinish(spec: ApiSpec): boolean {
  if (isJob(spec)) return true;
  if (!staysExited(spec) || hasHealthCheck(spec)) return false;
  const label = spec.Labels[ONE_TIME_LABEL];
  return label === undefined ? !v.is(WithPorts, spec['EndpointSpec']) : label === 'true';
}

/** Whether the service is known to be a one-time task. */
export const isOneTime = (spec: ApiSpec): boolean => spec.Labels[ONE_TIME_LABEL] === 'true' && mayFinish(spec);

export type TaskCondition = 'running' | 'starting' | 'finished' | 'failed' | 'gone';

/** `finishes`: whether the service's tasks are meant to exit. `down` has Docker's IDs of the nodes that are down. */
export function conditionOf(task: ApiTask, finishes: boolean, down: ReadonlySet<string>): TaskCondition {
  const { State } = task.Status;
  if (State === 'complete') return finishes ? 'finished' : 'failed';
  if (State === 'failed' || State === 'rejected') return 'failed';
  if (hasEnded(task) || !isWanted(task) || down.has(task.NodeID)) return 'gone';
  return State === 'running' ? 'running' : 'starting';
}

/** The tasks that count: of each slot or node, the newest one that is starting, running or has finished as intended. */
export function countedTasks<T extends ApiTask>(
  tasks: readonly T[],
  finishes: boolean,
  down: ReadonlySet<string>,
): T[] {
  const live = tasks
    .filter((task) => !['failed', 'gone'].includes(conditionOf(task, finishes, down)))
    .toSorted((a, b) => Date.parse(a.Status.Timestamp) - Date.parse(b.Status.Timestamp));
  return [...new Map(live.map((task) => [task.Slot ?? task.NodeID, task])).values()];
}

/** How many tasks must be running, by Docker's counts. A job needs a running task only until it has completed. */
export function desiredTasks({ Spec, ServiceStatus }: ApiService): number {
  const { DesiredTasks = 0, CompletedTasks = 0 } = ServiceStatus ?? {};
  if (!isJob(Spec)) return DesiredTasks;
  if (modeOf(Spec) === 'global-job') return Math.min(1, DesiredTasks);
  return CompletedTasks < (Spec.Mode.ReplicatedJob?.TotalCompletions ?? 1) ? 1 : 0;
}

/** Whether a job has no task left to run. */
export const hasCompleted = ({ Spec, ServiceStatus }: ApiService): boolean =>
  isJob(Spec) &&
  ServiceStatus?.RunningTasks === 0 &&
  ServiceStatus.CompletedTasks >= (Spec.Mode.ReplicatedJob?.TotalCompletions ?? 1);

export const isHealthy = ({ running, desired }: { readonly running: number; readonly desired: number }): boolean =>
  running >= desired;

/** A node takes up a task within seconds, before it pulls the image. */
const STUCK_MS = 60_000;

/** Whether a running node has not begun to prepare its task, as after a restart of Docker on a full disk. */
export function isStuck({ Status, DesiredState, NodeID }: ApiTask, down: ReadonlySet<string>, now: number): boolean {
  const isWaiting = DesiredState === 'running' && (Status.State === 'assigned' || Status.State === 'accepted');
  return isWaiting && !down.has(NodeID) && now - Date.parse(Status.Timestamp) >= STUCK_MS;
}

/** How often belt lets Docker interrupt the task of one slot before that counts as a failure. */
export const INTERRUPTIONS_MAX = 3;

/**
 * Whether Swarm rejected a task only because it had cancelled the task's preparation, as it does when the old task ends.
 * It means to prepare the task again, but does not recognize containerd's error. The API has only the error's text.
 */
export const wasInterrupted = ({ Status }: Pick<ApiTask, 'Status'>): boolean =>
  Status.State === 'rejected' && Status.Err.includes('context canceled');
