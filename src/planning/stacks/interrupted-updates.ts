/** Decides which updates to resume because Docker stopped them only for a task that it had interrupted itself. Pure. */
import { INTERRUPTIONS_MAX, wasInterrupted } from '../docker/health.ts';
import { type LiveService, type LiveSpec, type LiveTask, taskTemplateOf } from './live.ts';

export interface Resumption {
  readonly service: LiveService;
  /** The specification to send again. Any update clears Docker's pause. */
  readonly spec: LiveSpec;
}

/** Follows the update of one service through successive observations. */
export class InterruptedUpdate {
  /** The slot of each task that does not count as a failure. */
  readonly #excused = new Map<string, number | string>();
  /** The last specification that was not the result of Docker's own rollback. */
  #wanted: LiveSpec | undefined;
  /** Whether a task of `#wanted` has been interrupted since the update was last resumed. */
  #isInterrupted = false;
  /** The version of the service that was last resumed. A later observation can still show it. */
  #resumedVersion = -1;

  excuses({ ID }: LiveTask): boolean {
    return this.#excused.has(ID);
  }

  /**
   * Returns the service as it is to be judged, which is still updating if belt resumes it. `tasks` are the service's
   * own, without those that had ended before the update.
   */
  observe(
    service: LiveService,
    tasks: readonly LiveTask[],
  ): { readonly judged: LiveService; readonly resumption?: Resumption } {
    const state = service.UpdateStatus?.State ?? '';
    const isUndone = state.startsWith('rollback_');
    if (!isUndone) this.#wanted = service.Spec;
    const wanted = this.#wanted;
    if (wanted === undefined) return { judged: service };

    const hasFailed = this.#reviewFailures(wanted, tasks);
    const judged = { ...service, Spec: wanted, UpdateStatus: { State: 'updating' } };
    if (service.Version.Index <= this.#resumedVersion) return { judged };

    const { RestartPolicy, ForceUpdate = 0 } = wanted.TaskTemplate;
    const isRestarted = RestartPolicy?.Condition !== 'none';
    const hasStopped = isUndone || state === 'paused' || !isRestarted;
    if (!hasStopped || hasFailed || !this.#isInterrupted) return { judged: service };
    // An update in the middle of Docker's rollback would not wait for a task that is still stopping.
    if (state === 'rollback_started') return { judged };

    // Without a restart policy, only a changed task template replaces the rejected task.
    const forced = { ...wanted, TaskTemplate: { ...wanted.TaskTemplate, ForceUpdate: ForceUpdate + 1 } };
    return { judged, resumption: { service, spec: isRestarted ? wanted : forced } };
  }

  markResumed({ Version }: LiveService): void {
    this.#resumedVersion = Version.Index;
    this.#isInterrupted = false;
  }

  /** Excuses new interruptions. Returns whether a task of `wanted` has failed otherwise, or too often. */
  #reviewFailures(wanted: LiveSpec, tasks: readonly LiveTask[]): boolean {
    let hasFailed = false;
    for (const task of tasks) {
      if (!/^(failed|rejected)$/.test(task.Status.State) || this.excuses(task)) continue;
      if (taskTemplateOf(task.Spec) !== taskTemplateOf(wanted.TaskTemplate)) continue;

      const slot = task.Slot || task.NodeID;
      const earlier = [...this.#excused.values()].filter((one) => one === slot).length;
      if (wasInterrupted(task) && earlier < INTERRUPTIONS_MAX) {
        this.#excused.set(task.ID, slot);
        this.#isInterrupted = true;
      } else hasFailed = true;
    }
    return hasFailed;
  }
}
