/**
 * Bootstraps the machines that a restore or a rebuild recreates, each as soon as it is up. The plan's steps wait only
 * for the machines that they cannot do without. Stragglers join after the last step.
 */
import { allowManyListeners } from '../../concurrency/shared-signal.ts';
import { BeltError, type Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { batchDelayMs } from '../../planning/steps/batch.ts';
import type { Actions, Step } from '../../planning/steps/step.ts';
import { awaitStatus } from '../../provision/await-status.ts';
import { throwBootstrapFailures } from '../../swarm/client/operations.ts';
import { recordBootstrapped } from '../../swarm/client/record-bootstrap.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { BootstrapPipeline } from '../../swarm/nodes/pipeline.ts';
import type { Report } from '../../machines/progress.ts';
import { recordListed } from '../../workspace/inventory/store.ts';
import { requiresMeshSoFar } from '../../workspace/swarm-session.ts';
import type { LockedCluster, WorkspaceView } from '../../workspace/workspace.ts';
import { ACTIVE_MS } from '../lifecycle/order.ts';

/** A machine is a straggler once the others have waited this long. Swarm places tasks on the first nodes to join. */
const STRAGGLER_MS = 10_000;
/** How long the recovery waits for its stragglers, ms. A bootstrap is only given up after 15 minutes of silence. */
export const LATE_MS = 600_000;
/** The interval of checks for machines that failed to start, ms. */
const CHECK_MS = 250;

type Failure = Extract<Outcome<never>, { ok: false }>;

function tooLate(name: string): Failure {
  const message = `Timed out after ${LATE_MS / 1000}s waiting for ${name} to start and finish its bootstrap`;
  return { name, ok: false, error: new BeltError('timeout', message, { machine: name, hint: { rerun: true } }) };
}

export interface RecoverySession {
  readonly ws: WorkspaceView;
  readonly access: SwarmAccess;
  readonly open: LockedCluster;
  /** The machines that the steps use. Updated as they come up. */
  readonly machines: Map<string, Machine>;
  readonly managers: readonly string[];
  readonly report: Report;
}

export class RecoveryPipeline implements AsyncDisposable {
  readonly #session: RecoverySession;
  readonly #pipeline: BootstrapPipeline;
  readonly #stop = new AbortController();
  readonly #watchers: Promise<void>[] = [];
  readonly #booting = new Set<string>();
  readonly #failures = new Map<string, Failure>();
  /** The join steps of stragglers. */
  readonly #late: Step[] = [];
  /** The last `open` step. Firewall rules depend on addresses, so it is repeated for machines that start later. */
  #opening: { readonly step: Step; opened: ReadonlySet<string> } | null = null;
  #lastFinishedAt: number | null = null;

  constructor(session: RecoverySession) {
    this.#session = session;
    this.#pipeline = new BootstrapPipeline(session.access);
    this.#pipeline.report = session.report;
  }

  /** Starts watching machines that were just ordered. */
  async watch(ordered: readonly Machine[]): Promise<void> {
    const { ws, open } = this.#session;
    const signal = allowManyListeners(AbortSignal.any([ws.signal, this.#stop.signal]));
    for (const [name, known] of Map.groupBy(ordered, ({ driver }) => driver)) {
      const names = known.map((machine) => machine.name);
      const wait = { driver: await ws.driver(name), tag: open.tag, known, names, timeoutMs: ACTIVE_MS, signal };
      for (const one of names) this.#booting.add(one);
      let arriving = Promise.resolve();
      const onSeen = (seen: readonly Machine[]): void => {
        arriving = arriving.then(() => this.#arrive(seen));
        arriving.catch(() => undefined);
      };
      const watcher = async (): Promise<void> => {
        const outcomes = await awaitStatus({ ...wait, wanted: 'active', onSeen });
        await arriving;
        for (const outcome of outcomes) if (!outcome.ok) this.#fail(outcome.name, outcome.error);
      };
      const failAll = (error: Error): void => {
        for (const one of names) this.#fail(one, error);
      };
      this.#watchers.push(watcher().catch(failAll));
    }
  }

  /** Makes the steps wait for their machines. `required` are those that the restore itself cannot do without. */
  around(actions: Actions, required: readonly string[]): Actions {
    return {
      ...actions,
      open: async (step, miss) => {
        await this.#until(() => !required.some((name) => this.#booting.has(name)));
        this.#require(required);
        this.#opening = { step, opened: new Set() };
        await this.#open(actions, miss);
      },
      bootstrap: async (step, miss) => {
        await this.#until(() => !required.some((name) => this.#isPending(name)));
        this.#require(required);
        throwBootstrapFailures((await this.#take(required)).filter(({ name }) => name === required[0]));
        const on = step.on.filter((name) => this.#isUp(name) && !this.#pipeline.has(name));
        await actions.bootstrap?.({ ...step, on }, miss);
      },
      join: async (step, miss) => {
        await this.#until(() => this.#batchDelayMs(step.on) <= 0);
        await this.#join(actions, step, miss);
      },
    };
  }

  /** Joins the stragglers as they become ready. Returns the machines that failed to start, or are still not ready. */
  async finish(actions: Actions): Promise<Failure[]> {
    const deadline = performance.now() + LATE_MS;
    const isAnyReady = (): boolean => this.#late.some(({ on }) => on.some((name) => !this.#isPending(name)));
    while (this.#late.length > 0) {
      await this.#until(() => isAnyReady() || performance.now() > deadline);
      if (!isAnyReady()) break;
      for (const step of this.#late.splice(0)) await this.#join(actions, step, () => undefined);
    }
    return [...this.#failures.values(), ...this.#late.splice(0).flatMap(({ on }) => on.map(tooLate))];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    for (const watcher of this.#watchers) await watcher;
    await this.#pipeline.close();
  }

  async #arrive(seen: readonly Machine[]): Promise<void> {
    const { ws, open, machines, managers } = this.#session;
    for (const { name, status } of seen)
      if (status === 'error') this.#fail(name, new Error('The machine failed to start (status error)'));
    const up = seen.filter(({ name, status }) => status === 'active' && this.#booting.has(name));
    if (up.length === 0) return;
    await recordListed(open.store, up);
    const mesh = await requiresMeshSoFar(ws, open.store.state);
    for (const machine of up) {
      machines.set(machine.name, machine);
      this.#booting.delete(machine.name);
    }
    this.#pipeline.add(
      up.map((machine) => ({ machine, isManager: managers.includes(machine.name) })),
      mesh,
    );
  }

  #fail(name: string, cause: Error): void {
    if (!this.#booting.delete(name)) return;
    const { code, hint } =
      cause instanceof BeltError ? cause : { code: 'driver' as const, hint: { rerun: true as const } };
    const error = new BeltError(code, `Failed to recreate ${name}: ${cause.message}`, { machine: name, cause, hint });
    this.#failures.set(name, { name, ok: false, error });
  }

  #require(names: readonly string[]): void {
    const failure = names.flatMap((name) => this.#failures.get(name) ?? [])[0];
    if (failure !== undefined) throw failure.error;
  }

  async #open(actions: Actions, miss: (why: string) => void): Promise<void> {
    if (this.#opening === null) return;
    const { step } = this.#opening;
    const on = step.on.filter((name) => this.#isUp(name));
    this.#opening.opened = new Set(on);
    if (on.length > 0) await actions.open?.({ ...step, on }, miss);
  }

  #isUp(name: string): boolean {
    return !this.#booting.has(name) && !this.#failures.has(name);
  }

  #isPending(name: string): boolean {
    return this.#booting.has(name) || this.#pipeline.pending.has(name);
  }

  /** Any machine that has finished counts, so that a step does not wait for its only machine if that is a straggler. */
  #batchDelayMs(names: readonly string[]): number {
    const { finishedMs } = this.#pipeline.progressOf([...this.#pipeline.finished.keys()]);
    const earlier = this.#lastFinishedAt === null ? [] : [performance.now() - this.#lastFinishedAt];
    const pending = names.filter((name) => this.#isPending(name)).length;
    return batchDelayMs({ pending, finishedMs: [...finishedMs, ...earlier] }, STRAGGLER_MS);
  }

  /** Joins the step's machines that are ready. A machine whose bootstrap failed gets another attempt in the join. */
  async #join(actions: Actions, step: Step, miss: (why: string) => void): Promise<void> {
    const waiting = step.on.filter((name) => this.#isPending(name));
    const ready = step.on.filter((name) => !this.#isPending(name) && !this.#failures.has(name));
    if (waiting.length > 0) this.#late.push({ ...step, on: waiting });
    if (ready.length === 0) return;
    await this.#take(ready);
    if (ready.some((name) => this.#opening?.step.on.includes(name) && !this.#opening.opened.has(name)))
      await this.#open(actions, miss);
    await actions.join?.({ ...step, on: ready }, miss);
  }

  async #take(names: readonly string[]): Promise<ReturnType<BootstrapPipeline['take']>> {
    for (const name of names) {
      const at = this.#pipeline.finished.get(name)?.at;
      if (at !== undefined) this.#lastFinishedAt = Math.max(at, this.#lastFinishedAt ?? 0);
    }
    const outcomes = this.#pipeline.take(names);
    await recordBootstrapped(this.#session.access, outcomes);
    return outcomes;
  }

  /** Boot and bootstrap have their own time limits, so this wait ends. */
  async #until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await this.#pipeline.changed(CHECK_MS);
  }
}
