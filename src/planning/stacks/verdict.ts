/** Decides from successive observations whether a deployment has succeeded or failed. Pure. */
import type { Need } from './compose.ts';
import { InterruptedUpdate, type Resumption } from './interrupted-updates.ts';
import { DEFINITION_LABEL, type LiveService, type LiveTask, shortName, taskTemplateOf } from './live.ts';
import { type ApiTask, isJob, modeOf } from '../docker/objects.ts';
import {
  conditionOf,
  countedTasks,
  hasEnded,
  hasHealthCheck,
  isOneTime,
  isUpdating,
  isWanted,
  mayFinish,
  ONE_TIME_LABEL,
  staysExited,
  type TaskCondition,
} from '../docker/health.ts';
import { runsOnce } from '../docker/jobs.ts';

/** Failed tasks of one service after which a deployment fails. A pull error is less likely to go away than a crash. */
const FAILURES_MAX = { crashes: 3, rejections: 2 } as const;
/** How long a service may be unable to start a task, once no old task is stopping. */
const BLOCKED_MS = 15_000;
/** The shortest healthy period of a task that would stay exited. Swarm reports it as running for a while after its exit. */
const EXIT_REPORT_MS = 5_000;

export interface StackObservation {
  readonly services: readonly LiveService[];
  readonly tasks: readonly LiveTask[];
  /** Docker's IDs of nodes that are down. Swarm still lists their tasks as running. */
  readonly downNodes: ReadonlySet<string>;
  /** Whether a task of a removed service, in any stack, is still stopping. Only read while a task is unschedulable. */
  readonly isRemovingTasks?: boolean;
}

export interface ServiceProblem {
  readonly service: string;
  /** A phrase such as "keeps failing". */
  readonly reason: string;
  /** The task that shows the cause, if there is one. */
  readonly task: LiveTask | null;
}

export type Verdict =
  | { readonly state: 'healthy' }
  /** `problems` are what a timeout would report. */
  | {
      readonly state: 'waiting';
      readonly ready: number;
      readonly note: string;
      readonly problems: ServiceProblem[];
      /** The updates that the caller must resume, and then report with `markResumed()`. */
      readonly resumptions?: readonly Resumption[];
    }
  | { readonly state: 'failed'; readonly problems: ServiceProblem[] };

interface Progress {
  readonly service: LiveService;
  readonly wanted: number;
  /** The up-to-date tasks that are running or have finished as intended. */
  readonly good: readonly LiveTask[];
  readonly isReady: boolean;
  /** The tasks that failed during this deployment, the newest last. */
  readonly failures: readonly LiveTask[];
  /** The newest failure of any version of the service. */
  readonly lastFailure: LiveTask | null;
  readonly starting: readonly LiveTask[];
  /** Whether an up-to-date container has been started. */
  readonly hasStarted: boolean;
  /** The newest task of a server that has exited with 0, and that Swarm does not restart. */
  readonly exited: LiveTask | undefined;
  /** Whether Swarm lists a task as running on a node that is down. An update can wait for that task to stop. */
  readonly awaitsNode: boolean;
  /** Whether one of its tasks is being stopped. It holds its host ports and reservations until it ends. */
  readonly isStopping: boolean;
}

export class DeploymentWatch {
  /** The services with a task that had exited with 0 at the last observation. */
  finished: readonly LiveService[] = [];
  /** How much of the healthy period remained at the last observation. */
  remainingMs = 0;
  readonly #healthyMs: number;
  /** The definition digest that each service must have, by short name. */
  readonly #expected: ReadonlyMap<string, string | undefined>;
  /** Tasks that had ended before the deployment. */
  readonly #old: ReadonlySet<string>;
  /** Services whose update state is from an earlier deployment, because this one did not change them. */
  readonly #unchanged: ReadonlySet<string>;
  /** Services that the caller labels as one-time tasks if they finish. */
  readonly #mayLabel: ReadonlySet<string>;
  readonly #runningSince = new Map<string, number>();
  readonly #blockedSince = new Map<string, number>();
  /** Crashes that may have been caused by another service that was still starting. */
  readonly #excused = new Set<string>();
  /** By service ID. */
  readonly #updates = new Map<string, InterruptedUpdate>();

  /** `before` is the stack before the deployment, and `now` is in ms since 1970. */
  constructor(
    before: StackObservation,
    expected: ReadonlyMap<string, string | undefined>,
    options: {
      readonly healthyMs: number;
      readonly now: number;
      readonly changed: readonly string[];
      readonly mayLabel?: readonly string[];
    },
  ) {
    [this.#expected, this.#healthyMs] = [expected, options.healthyMs];
    this.#mayLabel = new Set(options.mayLabel ?? options.changed);
    this.#old = new Set(before.tasks.filter(hasEnded).map(({ ID }) => ID));
    this.#unchanged = new Set([...expected.keys()].filter((name) => !options.changed.includes(name)));
    const unchanged = new Set(
      before.services.filter(({ Spec }) => this.#unchanged.has(shortName(Spec))).map(({ ID }) => ID),
    );
    for (const { ID, ServiceID, Status } of before.tasks)
      if (Status.State === 'running' && unchanged.has(ServiceID))
        this.#runningSince.set(ID, Math.min(options.now, Date.parse(Status.Timestamp) || options.now));
  }

  /** Whether the task had ended before the deployment. */
  isOld({ ID }: LiveTask): boolean {
    return this.#old.has(ID);
  }

  /** With `needs`, only those services are judged, and only until they meet their condition. */
  observe(stack: StackObservation, now: number, needs?: ReadonlyMap<string, Need>): Verdict {
    const recent = Map.groupBy(
      stack.tasks.filter((task) => !this.isOld(task)),
      ({ ServiceID }) => ServiceID,
    );
    const reviews = stack.services.map((service) => {
      if (isJob(service.Spec) || !this.#expected.has(shortName(service.Spec))) return { judged: service };

      const update = this.#updates.get(service.ID) ?? new InterruptedUpdate();
      this.#updates.set(service.ID, update);
      return update.observe(service, recent.get(service.ID) ?? []);
    });

    const services = reviews.map(({ judged }) => judged);
    const tasks = stack.tasks.filter((task) => !this.#updates.get(task.ServiceID)?.excuses(task));
    const verdict = this.#judge({ ...stack, services, tasks }, now, needs);
    if (verdict.state !== 'waiting') return verdict;
    return { ...verdict, resumptions: reviews.flatMap(({ resumption }) => resumption ?? []) };
  }

  markResumed(service: LiveService): void {
    this.#updates.get(service.ID)?.markResumed(service);
  }

  #judge(stack: StackObservation, now: number, needs?: ReadonlyMap<string, Need>): Verdict {
    const byName = new Map(stack.services.map((service) => [shortName(service.Spec), service]));
    const missing = [...this.#expected.keys()].filter((name) => !byName.has(name) && (needs?.has(name) ?? true));
    if (missing.length > 0)
      return {
        state: 'failed',
        problems: missing.map((service) => ({ service, reason: 'does not exist', task: null })),
      };
    const tasks = Map.groupBy(stack.tasks, ({ ServiceID }) => ServiceID);
    const all = [...byName]
      .filter(([name]) => this.#expected.has(name))
      .map(([, service]) => this.#progressOf(service, tasks.get(service.ID) ?? [], stack.downNodes));
    if (needs !== undefined) return this.#awaitNeeds(all, needs, now, stack);
    this.finished = all.filter(({ good }) => good.some(hasEnded)).map(({ service }) => service);
    if (all.some(({ isReady, failures }) => !isReady && failures.length === 0))
      for (const { ID } of all.flatMap(({ failures }) => failures)) this.#excused.add(ID);
    const problems = all.flatMap((progress) => this.#failureOf(progress, now, stack) ?? []);
    if (problems.length > 0) return { state: 'failed', problems };
    const waiting = all
      .map((progress) => ({ progress, leftMs: this.#leftMs(progress, now) }))
      .filter(({ progress, leftMs }) => !progress.isReady || leftMs > 0 || isUpdating(progress.service));
    this.remainingMs = Math.max(0, ...waiting.map(({ leftMs }) => leftMs));
    if (waiting.length === 0) return { state: 'healthy' };
    const notes = waiting.map(({ progress: { service, good, wanted, isReady, awaitsNode, isStopping }, leftMs }) => {
      if (isStopping && !isReady) return `${shortName(service.Spec)} is stopping an old task`;
      const updating = `is still updating${awaitsNode ? ' (a task is on a node that is down)' : ''}`;
      const left = leftMs > 0 ? `must stay healthy for ${Math.ceil(leftMs / 1000)}s` : updating;
      return `${shortName(service.Spec)} ${isReady ? left : `has ${good.length} of ${wanted} tasks ready`}`;
    });
    const late = waiting.map(({ progress }) =>
      problemOf(
        progress,
        progress.isReady
          ? 'has not been healthy for long enough'
          : `has ${progress.good.length} of ${progress.wanted} tasks ready`,
      ),
    );
    return { state: 'waiting', ready: all.length - waiting.length, note: notes.slice(0, 3).join(', '), problems: late };
  }

  #awaitNeeds(
    all: readonly Progress[],
    needs: ReadonlyMap<string, Need>,
    now: number,
    stack: StackObservation,
  ): Verdict {
    const needOf = ({ service }: Progress): Need | undefined => needs.get(shortName(service.Spec));
    const waiting = all.filter((progress) => {
      const [need, { isReady, hasStarted, good }] = [needOf(progress), progress];
      if (need === 'started') return !isReady && !hasStarted;
      return need !== undefined && !(isReady && (need === 'healthy' || good.every(hasEnded)));
    });
    const isStarting = all.some(({ starting, failures }) => starting.length > 0 && failures.length === 0);
    for (const progress of all) {
      // The healthy period of an early wave passes while the later ones start.
      this.#leftMs(progress, now);
      if (isStarting || !waiting.includes(progress)) for (const { ID } of progress.failures) this.#excused.add(ID);
    }
    const problems = waiting.flatMap((progress) => this.#failureOf(progress, now, stack) ?? []);
    if (problems.length > 0) return { state: 'failed', problems };
    if (waiting.length === 0) return { state: 'healthy' };
    const late = waiting.map((one) =>
      problemOf(one, needOf(one) === 'healthy' ? 'is not healthy yet' : `has not ${needOf(one)}`),
    );
    const notes = late.slice(0, 3).map(({ service, reason }) => `${service} ${reason}`);
    return { state: 'waiting', ready: needs.size - waiting.length, note: notes.join(', '), problems: late };
  }

  #progressOf(service: LiveService, tasks: readonly LiveTask[], downNodes: ReadonlySet<string>): Progress {
    const { Mode, TaskTemplate } = service.Spec;
    const template = taskTemplateOf(TaskTemplate);
    const isCurrent = (task: LiveTask): boolean =>
      isJob(service.Spec)
        ? task.JobIteration?.Index === (service.JobStatus?.JobIteration?.Index ?? 0)
        : taskTemplateOf(task.Spec) === template;
    const sorted = tasks.toSorted((a, b) => Date.parse(a.Status.Timestamp) - Date.parse(b.Status.Timestamp));
    const current = sorted.filter(isCurrent);
    const mayExit = this.#mayExit(service);
    const condition = (task: LiveTask): TaskCondition => conditionOf(task, mayExit, downNodes);
    const isUp = (task: LiveTask): boolean => ['starting', 'running'].includes(condition(task));
    const slots = countedTasks(current, mayExit, downNodes);
    const good = slots.filter(
      (task) => condition(task) === 'finished' || (!isJob(service.Spec) && condition(task) === 'running'),
    );
    const outdated = isJob(service.Spec) ? [] : tasks.filter((task) => isUp(task) && !isCurrent(task));
    const wanted =
      Mode.Replicated?.Replicas ??
      Mode.ReplicatedJob?.TotalCompletions ??
      Math.max(1, slots.length, modeOf(service.Spec) === 'global' ? (service.ServiceStatus?.DesiredTasks ?? 0) : 0);
    // A resumed deployment must see how its job has fared meanwhile.
    const isOpenJob = isJob(service.Spec) && good.length < wanted;
    const hasFailed = (task: LiveTask): boolean =>
      (isOpenJob || !this.#old.has(task.ID)) && condition(task) === 'failed';
    const starting = slots.filter((task) => !good.includes(task));
    // During a scale-down, the surplus tasks still run.
    const isReady =
      outdated.length === 0 && (mayExit ? good.length >= wanted && starting.length === 0 : good.length === wanted);
    return {
      service,
      wanted,
      good,
      isReady,
      failures: current.filter(hasFailed),
      lastFailure: sorted.findLast(hasFailed) ?? null,
      starting,
      exited:
        !mayExit && staysExited(service.Spec) && !hasHealthCheck(service.Spec)
          ? current.findLast(({ Status }) => Status.State === 'complete')
          : undefined,
      awaitsNode: tasks.some(({ NodeID, Status }) => Status.State === 'running' && downNodes.has(NodeID ?? '')),
      isStopping: tasks.some((task) => isBeingStopped(task, downNodes)),
      hasStarted: current.some(
        ({ ID, Status }) => !this.#old.has(ID) && /^(starting|running|complete|failed)$/.test(Status.State),
      ),
    };
  }

  /** Lists and status take a service without the label for a server, so it may only exit if it then gets the label. */
  #mayExit({ Spec }: LiveService): boolean {
    return this.#mayLabel.has(shortName(Spec)) ? mayFinish(Spec) : isJob(Spec) || isOneTime(Spec);
  }

  /** How much longer the service's tasks must keep running. */
  #leftMs({ service, good }: Progress, now: number): number {
    const healthyMs = Math.max(this.#healthyMs, staysExited(service.Spec) ? EXIT_REPORT_MS : 0);
    const running = good.filter(({ Status }) => Status.State === 'running');
    for (const { ID } of running) if (!this.#runningSince.has(ID)) this.#runningSince.set(ID, now);
    return running.reduce((most, { ID }) => Math.max(most, (this.#runningSince.get(ID) ?? now) + healthyMs - now), 0);
  }

  #failureOf(progress: Progress, now: number, stack: StackObservation): ServiceProblem | null {
    const { service, failures, starting, isReady } = progress;
    const name = shortName(service.Spec);
    if (service.Spec.Labels[DEFINITION_LABEL] !== this.#expected.get(name))
      return { service: name, reason: 'was rolled back by Docker', task: progress.lastFailure };
    const last = failures.at(-1);
    if (last !== undefined && runsOnce(service.Spec)) return problemOf(progress, 'failed');
    if (last !== undefined && last === progress.exited && !isReady && starting.length === 0 && !isUpdating(service))
      return this.#exitProblem(service, last);
    if (service.UpdateStatus?.State === 'paused' && !(isReady && this.#unchanged.has(name)))
      return pausedUpdate(progress);
    const rejections = failures.filter(({ Status }) => Status.State === 'rejected').length;
    if (rejections >= FAILURES_MAX.rejections && !isReady) return problemOf(progress, 'cannot start');
    if (failures.filter(({ ID }) => !this.#excused.has(ID)).length >= FAILURES_MAX.crashes)
      return problemOf(progress, 'keeps failing');
    const isStuck = ({ Status }: LiveTask): boolean =>
      Status.State === 'new' || (Status.State === 'pending' && Status.Err !== '');
    // Swarm creates a new task at once, and reports "no suitable node" until an old one has released what it needs.
    const awaitsOldTask = (): boolean =>
      progress.isStopping ||
      (starting.some(isStuck) &&
        (stack.isRemovingTasks === true || stack.tasks.some((task) => isBeingStopped(task, stack.downNodes))));
    if (isReady || (starting.length === 0 ? isUpdating(service) : !starting.some(isStuck)) || awaitsOldTask()) {
      this.#blockedSince.delete(name);
      return null;
    }
    this.#blockedSince.set(name, this.#blockedSince.get(name) ?? now);
    if (now - (this.#blockedSince.get(name) ?? now) < BLOCKED_MS) return null;
    const task = starting.find(isStuck);
    if (task === undefined && last === undefined && progress.exited) return this.#exitProblem(service, progress.exited);
    return task
      ? { service: name, reason: 'cannot be scheduled', task }
      : problemOf(progress, last ? 'failed and was not restarted' : 'has too few tasks, and Swarm starts no more');
  }

  #exitProblem({ Spec }: LiveService, task: LiveTask): ServiceProblem {
    const service = shortName(Spec);
    const restart = this.#unchanged.has(service) ? `run belt service restart ${Spec.Name}, or ` : '';
    const advice = `${restart}add ${ONE_TIME_LABEL}=true to deploy.labels if it is meant to exit`;
    return { service, reason: `has exited and is not running (${advice})`, task };
  }
}

export const isBeingStopped = (task: ApiTask, downNodes: ReadonlySet<string>): boolean =>
  !isWanted(task) && ['starting', 'running'].includes(task.Status.State) && !downNodes.has(task.NodeID);

function problemOf({ service, failures, starting }: Progress, reason: string): ServiceProblem {
  return { service: shortName(service.Spec), reason, task: failures.at(-1) ?? starting[0] ?? null };
}

/** Swarm also pauses an update if it loses a node with a new task. The next task then shows no cause. */
function pausedUpdate(progress: Progress): ServiceProblem {
  const problem = problemOf(progress, 'failed to update');
  if (progress.failures.length > 0 || problem.task?.Status.Err !== '') return problem;
  return {
    ...problem,
    reason: 'failed to update, because Swarm stopped a new task. Its node may have been down',
    task: null,
  };
}
