/**
 * Bootstraps new machines in the background, each as soon as it is added and independently of the others.
 *
 * `apply`, `restore --create` and `rebuild --create` order all machines first, and bootstrap each in the background as
 * soon as it is up. The planner of `apply` sees which machines are unfinished and joins the others, so the plan and its
 * quorum checks are the same as without the pipeline. Finished machines wait up to 3 s for the next one, or 10 s in a
 * recovery, so that they join together and share the tasks. A restore with volumes waits for every machine, because it
 * has to know which ones hold data.
 */
import { allowManyListeners } from '../../concurrency/shared-signal.ts';
import type { Bootstrapped } from '../../bootstrap/bootstrap-machine.ts';
import { type BootstrapOrder, executeBootstrap } from '../../bootstrap/bootstrap-machines.ts';
import { Seeds } from '../../bootstrap/seeds.ts';
import { asBeltError, type Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import type { Report } from '../../machines/progress.ts';
import type { BatchProgress } from '../../planning/steps/batch.ts';
import { readRecordedIdentities } from '../client/machine-status.ts';
import { bootstrapOrder } from '../client/operations.ts';
import type { SwarmAccess } from '../client/access.ts';

/** Timers do not accept infinite delays. */
const WAIT_MS_MAX = 60_000;

export interface Arrival {
  readonly machine: Machine;
  /** A future manager needs the port on which a machine passes Node.js on to its neighbors. */
  readonly isManager: boolean;
}

interface Job extends Arrival {
  readonly mesh: boolean;
  readonly order: Promise<Omit<BootstrapOrder, 'machines'>>;
  readonly resolve: (outcome: Outcome<Bootstrapped>) => void;
}

interface Finished {
  readonly outcome: Outcome<Bootstrapped>;
  /** Monotonic ms. */
  readonly at: number;
}

export class BootstrapPipeline {
  readonly #access: SwarmAccess;
  readonly #stop = new AbortController();
  readonly #seeds = new Seeds({ isOpenEnded: true });
  readonly #hosts = new Map<string, string>();
  readonly #steps = new Map<string, string>();
  readonly #queue: Job[] = [];
  readonly #running = new Set<Promise<void>>();
  readonly #pending = new Set<string>();
  readonly #finished = new Map<string, Finished>();
  #changed = Promise.withResolvers<void>();
  /** Receives the step that a machine is beginning. */
  report: Report = () => undefined;

  constructor(access: SwarmAccess) {
    this.#access = { ...access, signal: allowManyListeners(AbortSignal.any([access.signal, this.#stop.signal])) };
  }

  /** The machines that are queued or being bootstrapped. */
  get pending(): ReadonlySet<string> {
    return this.#pending;
  }

  /** The results that have not been taken yet, by machine. */
  get finished(): ReadonlyMap<string, Finished> {
    return this.#finished;
  }

  has(name: string): boolean {
    return this.#pending.has(name) || this.#finished.has(name);
  }

  progressOf(names: readonly string[]): BatchProgress {
    const now = performance.now();
    return {
      pending: names.filter((name) => this.#pending.has(name)).length,
      finishedMs: names.flatMap((name) => this.#finished.get(name) ?? []).map(({ at }) => now - at),
    };
  }

  /** Queues machines, managers first. `mesh` says whether the machines that are up so far require a mesh. */
  add(arrivals: readonly Arrival[], mesh: boolean): Map<string, Promise<Outcome<Bootstrapped>>> {
    const outcomes = new Map<string, Promise<Outcome<Bootstrapped>>>();
    if (arrivals.length === 0 || this.#stop.signal.aborted) return outcomes;
    const access = this.#access;
    access.swarm.meet(arrivals.map(({ machine }) => machine));
    const order = readRecordedIdentities(access.swarm, false).then((standingOf) => {
      const base = bootstrapOrder(access, standingOf, ({ note }) => note && this.report({ note }));
      return {
        ...base,
        cluster: { ...base.cluster, mesh },
        seeds: this.#seeds,
        hosts: this.#hosts,
        steps: this.#steps,
      };
    });
    for (const arrival of arrivals) {
      this.#pending.add(arrival.machine.name);
      const { promise, resolve } = Promise.withResolvers<Outcome<Bootstrapped>>();
      outcomes.set(arrival.machine.name, promise);
      if (arrival.isManager) this.#queue.unshift({ ...arrival, mesh, order, resolve });
      else this.#queue.push({ ...arrival, mesh, order, resolve });
    }
    this.#fill();
    return outcomes;
  }

  /** Reports the step of the machine that has been unfinished for longest. */
  reportAwaited(): void {
    const [note] = this.#steps.values();
    if (note !== undefined) this.report({ note });
  }

  /** Removes and returns the results of those of `names` that have finished. */
  take(names: Iterable<string>): Outcome<Bootstrapped>[] {
    const outcomes = [...names].flatMap((name) => this.#finished.get(name)?.outcome ?? []);
    for (const { name } of outcomes) this.#finished.delete(name);
    return outcomes;
  }

  /** Resolves when another machine has finished, or after at most `ms`. Rejects if the operation is interrupted. */
  async changed(ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const { signal } = this.#access;
    const wake = (): void => resolve();
    signal.throwIfAborted();
    const timer = setTimeout(wake, Math.min(ms, WAIT_MS_MAX));
    signal.addEventListener('abort', wake);
    await Promise.race([promise, this.#changed.promise]);
    signal.removeEventListener('abort', wake);
    clearTimeout(timer);
    signal.throwIfAborted();
  }

  /** Interrupts the unfinished machines and closes all connections. A rerun resumes them. */
  async close(): Promise<void> {
    this.#queue.length = 0;
    this.#stop.abort();
    for (const run of this.#running) await run;
    this.#seeds.close();
  }

  #fill(): void {
    while (this.#running.size < this.#access.limit) {
      const job = this.#queue.shift();
      if (job === undefined) return;
      const run: Promise<void> = bootstrap(job, this.#access.agents?.install).then((outcome) => {
        this.#running.delete(run);
        this.#pending.delete(outcome.name);
        if (outcome.ok) this.#access.prepared?.set(job.machine.id, job.mesh);
        this.#finished.set(outcome.name, { outcome, at: performance.now() });
        job.resolve(outcome);
        this.#changed.resolve();
        this.#changed = Promise.withResolvers<void>();
        this.#fill();
      });
      this.#running.add(run);
    }
  }
}

async function bootstrap(
  { machine, isManager, order }: Job,
  install = executeBootstrap,
): Promise<Outcome<Bootstrapped>> {
  try {
    const [outcome] = await install({ ...(await order), machines: [machine], freesPorts: isManager });
    return outcome as Outcome<Bootstrapped>;
  } catch (error) {
    return { name: machine.name, ok: false, error: asBeltError(error) };
  }
}
