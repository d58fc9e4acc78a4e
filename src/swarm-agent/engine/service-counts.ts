/**
 * Counts each service's running and desired tasks from Docker's status counts. Tasks are fetched only where the counts
 * are wrong or short, so healthy tasks add no cost. Lists, health reports and metrics all use this.
 */
import * as v from 'valibot';
import { chunk } from 'es-toolkit/array';

import { BeltError, isBeltError } from '../../errors.ts';
import { describeStopped, stoppedIn } from '../../planning/volumes/stopped.ts';
import { ApiService, ApiTask, filtered, isJob, STACK_LABEL } from '../../planning/docker/objects.ts';
import { countedTasks, desiredTasks, hasEnded, isOneTime, isStranded } from '../../planning/docker/health.ts';
import { isCronjob, RUN_LABEL, SCHEDULE_LABEL } from '../../planning/docker/jobs.ts';

/** Ids in one filter, and services whose tasks are fetched. */
const LIMITS = { filter: 100, detailed: 100 } as const;

const Services = v.array(
  v.object({ ...ApiService.entries, ServiceStatus: v.unwrap(ApiService.entries.ServiceStatus) }),
);
const Tasks = v.array(ApiTask);
const Ids = v.array(v.object({ ID: v.string() }));

export interface ServiceCount {
  readonly service: ApiService;
  readonly name: string;
  readonly stack: string | null;
  readonly running: number;
  readonly desired: number;
  /** The state of the last update, such as `paused`. */
  readonly update: string | null;
  /** The IDs of its networks. */
  readonly networks: readonly string[];
  /** All its tasks if the service is short of running ones, and otherwise none. */
  readonly tasks: readonly ApiTask[];
  /** The newest task with an error among `tasks`. */
  readonly failure: ApiTask | undefined;
  /** Why belt has stopped the service. Its tasks still count as desired, so that the outage is reported. */
  readonly stopped: string | null;
}

/** Calls the Engine API, and validates the response. */
export type EngineGet = <S extends v.GenericSchema>(path: string, schema: S) => Promise<v.InferOutput<S>>;

/** The result throws `engine` for an invalid response. */
export function validatingGet(get: (path: string) => Promise<unknown>): EngineGet {
  return async (path, schema) => {
    const parsed = v.safeParse(schema, await get(path));
    if (parsed.success) return parsed.output;
    throw new BeltError('engine', `Docker returned an invalid response for ${path.split('?')[0]}`);
  };
}

/** `downNodes` are Docker's IDs of the nodes that are down. A function is called only if there are services. */
export async function countServices(
  get: EngineGet,
  downNodes: readonly string[] | (() => Promise<readonly string[]>),
): Promise<ServiceCount[]> {
  const services = await get('/services?status=true', Services);
  if (services.length === 0) return [];
  const down = typeof downNodes === 'function' ? await downNodes() : downNodes;
  const globals = services.filter(({ Spec }) => Spec.Mode['Global'] !== undefined).map(({ ID }) => ID);
  const [stranded, restarting] = await Promise.all([
    // Docker still counts the tasks of a node that is down as running.
    tasksBy(get, 'node', down),
    // Docker does not count a global task as desired while it waits for its restart delay.
    tasksBy(get, 'service', globals, { 'desired-state': ['ready'] }),
  ]);
  const lost = byService(stranded.filter(({ Status }) => Status.State === 'running'));
  const delayed = byService(restarting);
  const counted = services.map((service) => {
    const running = Math.max(0, service.ServiceStatus.RunningTasks - (lost.get(service.ID)?.length ?? 0));
    const { Labels, Mode } = service.Spec;
    // The command or controller that starts such a task reports its result.
    const isOnDemand =
      isCronjob(Labels) || (Mode.ReplicatedJob !== undefined && (RUN_LABEL in Labels || SCHEDULE_LABEL in Labels));
    const desired = isOnDemand ? running : desiredTasks(service) + (delayed.get(service.ID)?.length ?? 0);
    const hasNoTask = !isOnDemand && desired === 0 && running === 0 && service.Spec.Mode['Global'] !== undefined;
    return { service, running, desired, isSuspect: running < desired || hasNoTask };
  });
  const suspects = counted.filter(({ isSuspect }) => isSuspect).map(({ service }) => service.ID);
  const details = byService(await tasksBy(get, 'service', suspects.slice(0, LIMITS.detailed)));
  const isDown = new Set(down);
  return counted.map(({ service, running, desired: all }) => {
    const { ID, Spec, Endpoint, UpdateStatus } = service;
    const tasks = details.get(ID) ?? [];
    const finished = countedTasks(tasks, isOneTime(Spec), isDown).filter(hasEnded).length;
    const desired = Math.max(0, all - finished);
    const failure =
      finished > 0 && running >= desired ? undefined : (lastFailure(tasks, isDown) ?? unintendedExit(service, tasks));
    const networks = [
      ...(Spec.TaskTemplate?.Networks ?? []).map(({ Target = '' }) => Target),
      ...(Endpoint?.VirtualIPs ?? []).map(({ NetworkID }) => NetworkID),
    ];
    const stopped = desired === 0 ? stoppedIn(Spec.Labels) : null;
    return {
      service,
      name: Spec.Name,
      stack: Spec.Labels[STACK_LABEL] ?? null,
      running,
      // A global service without tasks is healthy if no node matches it, and not if Docker gave up restarting it.
      desired: failure === undefined && stopped === null ? desired : desired || stopped?.replicas || 1,
      update: UpdateStatus?.State || null,
      networks,
      tasks,
      failure,
      stopped: stopped && describeStopped(stopped),
    };
  });
}

/** The tasks of these nodes or services. One that has been removed has none. */
export async function tasksBy(
  get: EngineGet,
  key: 'node' | 'service',
  ids: readonly string[],
  more: object = {},
): Promise<ApiTask[]> {
  const read = (page: readonly string[]): Promise<ApiTask[]> =>
    get(filtered('/tasks', { [key]: page, ...more }), Tasks);

  const pages: ApiTask[][] = [];
  for (const batch of chunk(ids, LIMITS.filter)) pages.push(await skippingRemoved(get, key, batch, read));
  return pages.flat();
}

/**
 * Runs `read`, and repeats it without the nodes or services that no longer exist. Docker rejects a whole task list if
 * its filter names a removed object, and the IDs may come from an earlier list.
 */
export async function skippingRemoved<T>(
  get: EngineGet,
  key: 'node' | 'service',
  ids: readonly string[],
  read: (ids: readonly string[]) => Promise<T[]>,
): Promise<T[]> {
  try {
    return await read(ids);
  } catch (error) {
    if (!isBeltError(error, 'engine') || error.retryable) throw error;

    const listed = new Set((await get(filtered(`/${key}s`, { id: ids }), Ids)).map(({ ID }) => ID));
    const remaining = ids.filter((id) => listed.has(id));
    if (remaining.length === ids.length) throw error;
    return remaining.length === 0 ? [] : skippingRemoved(get, key, remaining, read);
  }
}

const byService = (tasks: readonly ApiTask[]): Map<string, ApiTask[]> =>
  Map.groupBy(tasks, ({ ServiceID }) => ServiceID);

/** A task that was running on a node that is down counts as failed. */
function lastFailure(tasks: readonly ApiTask[], down: ReadonlySet<string>): ApiTask | undefined {
  return tasks
    .map((task) => (isStranded(task, down) ? { ...task, Status: { ...task.Status, Err: 'node is down' } } : task))
    .filter(({ Status }) => Status.Err !== '')
    .toSorted((a, b) => Date.parse(a.Status.Timestamp) - Date.parse(b.Status.Timestamp))
    .at(-1);
}

/** The newest task of a server, if it has exited with 0. Docker reports no error for that. */
function unintendedExit({ Spec }: ApiService, tasks: readonly ApiTask[]): ApiTask | undefined {
  const last = tasks.toSorted((a, b) => Date.parse(a.Status.Timestamp) - Date.parse(b.Status.Timestamp)).at(-1);
  if (last?.Status.State !== 'complete' || isJob(Spec) || isOneTime(Spec)) return undefined;
  return { ...last, Status: { ...last.Status, Err: 'exited with 0' } };
}
