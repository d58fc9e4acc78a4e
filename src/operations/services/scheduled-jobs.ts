/**
 * The controller's duty for `belt.schedule`. Swarm never deletes the finished tasks of a job, so each run gets a copy of
 * the job's service, which keeps its log until the next run.
 */
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import {
  DUE_LABEL,
  isCronjob,
  isIdle,
  NO_RETRY,
  RUN_LABEL,
  SCHEDULE_LABEL,
  type ScheduleState,
  scheduleStateOf,
  tasksOfRun,
  withCompletions,
  withScheduleState,
} from '../../planning/docker/jobs.ts';
import { ApiService, type ApiSpec, filtered, STACK_LABEL } from '../../planning/docker/objects.ts';
import { pick } from '../../planning/stacks/compose.ts';
import { canonical } from '../../planning/stacks/live.ts';
import { withOriginalMounts } from '../../planning/volumes/copied-mounts.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { createService, updateService } from '../../swarm/services/service-update.ts';
import { removeUnlessInUse } from '../../swarm/stacks/objects.ts';
import { observeStack, readList, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { mayHoldData } from '../volumes/inspect.ts';
import { type Caller, waitsForStack } from './job-waits.ts';
import { redact } from '../../input/secrets.ts';

/** Records the runs that have ended, and starts those that are due. Returns what could not be done, or null. */
export async function runScheduledJobs(ws: Workspace): Promise<string | null> {
  const cluster = ws.cluster();
  if (!mayHoldData(cluster, Object.keys(cluster.state.machines))) return null;
  return withSwarm(ws, cluster, async (swarm) => {
    const labelled = async (label: string): Promise<ApiService[]> =>
      (await readList(swarm, filtered('/services', { label: [label] }), ApiService)).filter(
        ({ Spec }) => label in Spec.Labels,
      );
    const runs = await labelled(DUE_LABEL).catch(failureIn);
    // Status reports by itself that Docker is missing or has no leader. The due times are kept.
    if (isBeltError(runs)) return null;
    const jobs = (await labelled(SCHEDULE_LABEL)).filter(({ Spec }) => !isCronjob(Spec.Labels));
    const failures: string[] = [];
    for (const job of jobs) {
      const own = runs.filter(({ Spec }) => Spec.Labels[RUN_LABEL] === job.Spec.Name);
      const result = await new ScheduledJob(swarm, job, own).advance(ws).catch(failureIn);
      // A failed run and an invalid schedule are problems of the job, which problems.ts finds in its labels.
      if (isBeltError(result) && result.code !== 'config') failures.push(`${job.Spec.Name}: ${result.message}`);
    }
    for (const { ID, Spec } of runs)
      if (!jobs.some((job) => job.Spec.Name === Spec.Labels[RUN_LABEL]))
        await removeUnlessInUse(swarm, `/services/${ID}`);
    return failures.join('; ') || null;
  });
}

const oneRun = (spec: ApiSpec): ApiSpec =>
  withCompletions({ ...spec, TaskTemplate: { ...spec.TaskTemplate, RestartPolicy: NO_RETRY } }, 1);

export class ScheduledJob {
  readonly #swarm: Swarm;
  readonly #job: ApiService;
  readonly #runs: readonly ApiService[];
  #state: ScheduleState | null;

  constructor(swarm: Swarm, job: ApiService, runs: readonly ApiService[]) {
    [this.#swarm, this.#job, this.#runs, this.#state] = [swarm, job, runs, scheduleStateOf(job.Spec)];
  }

  /** Returns the error of the job's last run, or null. */
  async advance(ws: Workspace): Promise<string | null> {
    const { parseSchedule, whenIdle } = await import('../stacks/job-schedule.ts');
    const [{ Spec }, now] = [this.#job, ws.ports.now()];
    const schedule = parseSchedule(Spec.Labels[SCHEDULE_LABEL] ?? '');
    if (typeof schedule === 'string') throw new BeltError('config', `invalid ${SCHEDULE_LABEL}: ${schedule}`);
    if (Spec.Mode.ReplicatedJob === undefined)
      throw new BeltError('config', `${SCHEDULE_LABEL} requires a replicated job`);
    const isFree = (isIdle(Spec) && this.#state?.startedAt === undefined) || (await this.#finish(now));
    const next = this.#state === null ? { state: { after: now }, starts: false } : whenIdle(schedule, this.#state, now);
    if (isFree && next !== null) {
      if (!next.starts) await this.#claim(next.state);
      else if (!Spec.TaskTemplate.ContainerSpec?.Mounts?.some(({ Source }) => Source))
        await this.#start(next.state, { holdsLease: false });
      // The lease keeps a run from starting while its volume is moved or restored.
      else
        await withLease(ws, () => this.#start(next.state, { holdsLease: true })).catch((error: unknown) => {
          if (!isBeltError(error, 'locked')) throw error;
        });
    }
    return this.#state?.last?.error ?? null;
  }

  /** Writes the state, and returns the job's specification. Null if another controller has changed the state first. */
  async #claim(state: ScheduleState): Promise<ApiSpec | null> {
    let claimed: ApiSpec | null = null;
    const exists = await updateService(this.#swarm, this.#job.ID, (spec) => {
      claimed = canonical(scheduleStateOf(spec)) === canonical(this.#state) ? spec : null;
      return claimed && withScheduleState(state.isInPlace ? oneRun(spec) : withCompletions(spec, 0), state);
    });
    if (claimed !== null) this.#state = state;
    return exists ? claimed : null;
  }

  async #start(state: ScheduleState, caller: Caller): Promise<void> {
    if (await waitsForStack(this.#swarm, this.#job.Spec, caller)) return;

    const spec = await this.#claim(state);
    if (spec === null) return;
    const kept = pick(spec.Labels, [STACK_LABEL, 'belt.data']) as Record<string, string>;
    await createService(this.#swarm, {
      ...withOriginalMounts(oneRun(spec), { name: spec.Name, id: this.#job.ID, labels: spec.Labels }),
      Name: `${spec.Name.slice(0, 40)}-run-${this.#job.ID.slice(0, 4)}${state.after / 1000}`,
      Labels: { ...kept, [RUN_LABEL]: spec.Name, [DUE_LABEL]: String(state.after) },
      EndpointSpec: { Mode: 'dnsrr' },
    });
    for (const { ID } of this.#runs) await removeUnlessInUse(this.#swarm, `/services/${ID}`);
  }

  /** Records the result of the current run. False if it continues. */
  async #finish(now: number): Promise<boolean> {
    const { whenRunning } = await import('../stacks/job-schedule.ts');
    const [swarm, state] = [this.#swarm, this.#state ?? { after: now }];
    const copy = this.#runs.find(({ Spec }) => Spec.Labels[DUE_LABEL] === String(state.after));
    const run = state.isInPlace || copy === undefined ? this.#job : copy;
    const { tasks: all, downNodes } = await observeStack(swarm, { id: run.ID }, (await readNodeNames(swarm)).down);
    const tasks = run === copy ? all : tasksOfRun(run, all);
    const ended = whenRunning(state, tasks, downNodes, now);
    if (ended === null) return false;
    if (ended.last?.error) ended.last.error = redact(ended.last.error);
    if (run === copy) await updateService(swarm, run.ID, (spec) => withCompletions(spec, 0));
    // Docker does not reveal a service's registry login, so a node that lacks a private image rejects the copy. The job's
    // own service then pulls the image, and later copies find it on that node.
    const lacksImage =
      run === copy && tasks.some(({ Status }) => Status.State === 'rejected' && /image|pull/i.test(Status.Err));
    return (await this.#claim(lacksImage ? { ...state, isInPlace: true } : ended)) !== null && !lacksImage;
  }
}
