/**
 * Prepares machines in the background: boot, bootstrap and the group's setup. Each machine advances by itself, so a stalled
 * one delays no other. The caller takes the finished ones in batches, so that they join together and share the tasks.
 */
import type { Bootstrapped } from '../../bootstrap/bootstrap-machine.ts';
import { type BootstrapOrder, executeBootstrap } from '../../bootstrap/bootstrap-machines.ts';
import { Seeds } from '../../bootstrap/seeds.ts';
import { asBeltError, BeltError, type Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import type { Report } from '../../machines/progress.ts';
import { batchDelayMs } from '../../planning/steps/batch.ts';
import { awaitStatus } from '../../provision/await-status.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { readRecordedIdentities } from '../../swarm/client/machine-status.ts';
import { bootstrapOrder } from '../../swarm/client/operations.ts';
import { recordListed } from '../../workspace/inventory/store.ts';
import { requiresMeshSoFar } from '../../workspace/swarm-session.ts';
import type { LockedCluster, WorkspaceView } from '../../workspace/workspace.ts';
import { ACTIVE_MS } from './order.ts';

/** How long finished machines wait for another one, ms. Swarm places tasks on the first nodes to join. */
const QUIET_MS = 3_000;
/** Timers do not accept infinite delays. */
const WAIT_MS_MAX = 60_000;

export interface Arrival {
  readonly machine: Machine;
  /** A future manager needs the port on which a machine passes Node.js on to its neighbors. */
  readonly isManager: boolean;
  readonly hasAgent?: boolean;
  readonly setUp?: ((access: SwarmAccess, report: Report) => Promise<void>) | undefined;
}

export interface Prepared {
  readonly name: string;
  /** Null if the machine was not bootstrapped. The caller records it. */
  readonly bootstrap: Outcome<Bootstrapped> | null;
  /** The first failure. */
  readonly error: BeltError | null;
}

export interface BootWatch {
  readonly ws: WorkspaceView;
  readonly open: LockedCluster;
  readonly managers: readonly string[];
  /** Gets the machine with the addresses that it has after its boot. */
  readonly onUp: (machine: Machine) => void;
}

interface Job extends Arrival {
  readonly mesh: boolean;
  readonly order: () => Omit<BootstrapOrder, 'machines'>;
}

export const bootstrapsOf = (batch: readonly Prepared[]): Outcome<Bootstrapped>[] =>
  batch.flatMap(({ bootstrap }) => bootstrap ?? []);

export class NodePipeline implements AsyncDisposable {
  readonly #access: SwarmAccess;
  readonly #stop = new AbortController();
  readonly #seeds = new Seeds({ isOpenEnded: true });
  readonly #hosts = new Map<string, string>();
  readonly #steps = new Map<string, string>();
  readonly #queue: Job[] = [];
  readonly #running = new Set<Promise<void>>();
  readonly #watchers: Promise<unknown>[] = [];
  readonly #booting = new Set<string>();
  readonly #pending = new Set<string>();
  readonly #finished = new Map<string, Prepared & { readonly at: number }>();
  readonly #unstarted = new Map<string, BeltError>();
  #lastFinishedAt: number | null = null;
  #changed = Promise.withResolvers<void>();
  /** Receives the step that a machine is beginning. */
  report: Report;

  constructor(access: SwarmAccess, report: Report = () => undefined) {
    this.#access = { ...access, signal: AbortSignal.any([access.signal, this.#stop.signal]) };
    this.report = report;
  }

  /** The machines that have not been taken yet. */
  get names(): string[] {
    return [...this.#pending, ...this.#finished.keys()];
  }

  /** The ordered machines that failed to start. They are never finished. */
  get unstarted(): ReadonlyMap<string, BeltError> {
    return this.#unstarted;
  }

  has(name: string): boolean {
    return this.#pending.has(name) || this.#finished.has(name);
  }

  isBooting(name: string): boolean {
    return this.#booting.has(name);
  }

  isPending(name: string): boolean {
    return this.#pending.has(name);
  }

  /** Queues machines that are up, managers first. `mesh` says whether the machines so far require a mesh. */
  add(arrivals: readonly Arrival[], mesh: boolean): void {
    if (this.#stop.signal.aborted) return;

    const access = this.#access;
    const bare = arrivals.flatMap(({ machine, hasAgent }) => (hasAgent === true ? [] : machine));
    if (bare.length > 0) access.swarm.meet(bare);

    let shared: ReturnType<Job['order']> | undefined;
    const order: Job['order'] = () => (shared ??= this.#readOrder(mesh));
    for (const arrival of arrivals) {
      this.#pending.add(arrival.machine.name);
      if (arrival.isManager) this.#queue.unshift({ ...arrival, mesh, order });
      else this.#queue.push({ ...arrival, mesh, order });
    }
    this.#fill();
  }

  /** Adds machines that were just ordered, each as soon as it is up. */
  addOrdered(ordered: readonly Machine[], { ws, open, managers, onUp }: BootWatch): void {
    for (const { name } of ordered) {
      this.#booting.add(name);
      this.#pending.add(name);
    }

    const arrive = async (seen: readonly Machine[]): Promise<void> => {
      for (const { name, status } of seen)
        if (status === 'error') this.#failBoot(name, new Error('The machine failed to start (status error)'));
      const up = seen.filter(({ name, status }) => status === 'active' && this.#booting.has(name));
      if (up.length === 0) return;

      await recordListed(open.store, up);
      const mesh = await requiresMeshSoFar(ws, open.store.state);
      for (const machine of up) {
        onUp(machine);
        this.#booting.delete(machine.name);
      }
      this.add(
        up.map((machine) => ({ machine, isManager: managers.includes(machine.name) })),
        mesh,
      );
      this.#wake();
    };

    for (const [driver, known] of Map.groupBy(ordered, (one) => one.driver)) {
      const names = known.map(({ name }) => name);
      let arriving = Promise.resolve();
      const onSeen = (seen: readonly Machine[]): void => {
        arriving = arriving.then(() => arrive(seen));
        arriving.catch(() => undefined);
      };
      const watch = async (): Promise<void> => {
        const wait = { driver: await ws.driver(driver), tag: open.tag, known, names, signal: this.#access.signal };
        const outcomes = await awaitStatus({ ...wait, wanted: 'active', timeoutMs: ACTIVE_MS, onSeen });
        await arriving;
        for (const outcome of outcomes) if (!outcome.ok) this.#failBoot(outcome.name, outcome.error);
      };
      const failAll = (error: Error): void => {
        for (const name of names) this.#failBoot(name, error);
      };
      this.#watchers.push(watch().catch(failAll));
    }
  }

  /** How much longer the finished ones of `names` wait for the rest, ms. Infinite if none has finished. */
  delayMs(names: readonly string[], quietMs: number = QUIET_MS): number {
    const now = performance.now();
    const pending = names.filter((name) => this.#pending.has(name)).length;
    const finishedMs = names.flatMap((name) => this.#finished.get(name) ?? []).map(({ at }) => now - at);
    return batchDelayMs({ pending, finishedMs }, quietMs);
  }

  /** The time since any machine has finished, ms. Zero until the first one has. */
  get quietForMs(): number {
    return this.#lastFinishedAt === null ? 0 : performance.now() - this.#lastFinishedAt;
  }

  /** Waits until `remainingMs` is zero, and asks it again after every change. Rejects if interrupted. */
  async wait(remainingMs: () => number): Promise<void> {
    const { signal } = this.#access;
    for (let ms = remainingMs(); ms > 0; ms = remainingMs()) {
      signal.throwIfAborted();
      const { promise, resolve } = Promise.withResolvers<void>();
      const wake = (): void => resolve();
      const timer = setTimeout(wake, Math.min(ms, WAIT_MS_MAX));
      signal.addEventListener('abort', wake);
      await Promise.race([promise, this.#changed.promise]);
      signal.removeEventListener('abort', wake);
      clearTimeout(timer);
    }
  }

  /** Reports the step of the machine that has been unfinished for longest. */
  reportAwaited(): void {
    const [note] = this.#steps.values();
    if (note !== undefined) this.report({ note });
  }

  /** Removes and returns those of `names` that have finished. */
  take(names: readonly string[]): Prepared[] {
    const batch = names.flatMap((name) => this.#finished.get(name) ?? []);
    for (const { name } of batch) this.#finished.delete(name);
    return batch;
  }

  /** Interrupts the unfinished machines and closes all connections. A rerun resumes them. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#queue.length = 0;
    this.#stop.abort();
    for (const run of [...this.#watchers, ...this.#running]) await run;
    this.#seeds.close();
  }

  /** The managers are asked while the machines report their facts. */
  #readOrder(mesh: boolean): ReturnType<Job['order']> {
    const identities = readRecordedIdentities(this.#access.swarm, false);
    this.#watchers.push(identities.catch(() => undefined));
    const standingOf = async (name: string) => (await identities)(name);
    const base = bootstrapOrder(this.#access, standingOf, ({ note }) => note && this.report({ note }));
    return { ...base, cluster: { ...base.cluster, mesh }, seeds: this.#seeds, hosts: this.#hosts, steps: this.#steps };
  }

  #failBoot(name: string, cause: Error): void {
    if (!this.#booting.delete(name)) return;

    const { code, hint } =
      cause instanceof BeltError ? cause : { code: 'driver' as const, hint: { rerun: true as const } };
    const message = `Failed to recreate ${name}: ${cause.message}`;
    this.#unstarted.set(name, new BeltError(code, message, { machine: name, cause, hint }));
    this.#pending.delete(name);
    this.#wake();
  }

  #wake(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers<void>();
  }

  #fill(): void {
    while (this.#running.size < this.#access.limit) {
      const job = this.#queue.shift();
      if (job === undefined) return;

      const report: Report = ({ note }) => {
        if (note === undefined) return;
        this.#steps.set(job.machine.name, note);
        this.report({ note });
      };
      const run: Promise<void> = prepare(this.#access, job, report).then((prepared) => {
        this.#steps.delete(prepared.name);
        this.reportAwaited();
        this.#running.delete(run);
        this.#pending.delete(prepared.name);
        this.#lastFinishedAt = performance.now();
        this.#finished.set(prepared.name, { ...prepared, at: this.#lastFinishedAt });
        this.#wake();
        this.#fill();
      });
      this.#running.add(run);
    }
  }
}

async function prepare(access: SwarmAccess, job: Job, report: Report): Promise<Prepared> {
  const { name } = job.machine;
  const bootstrap = job.hasAgent === true ? null : await bootstrapOne(access, job);
  if (bootstrap?.ok === false) return { name, bootstrap, error: bootstrap.error };

  try {
    await job.setUp?.(access, report);
    return { name, bootstrap, error: null };
  } catch (cause) {
    return { name, bootstrap, error: asBeltError(cause, 'failed', { machine: name }) };
  }
}

async function bootstrapOne(
  access: SwarmAccess,
  { machine, isManager, mesh, order }: Job,
): Promise<Outcome<Bootstrapped>> {
  const install = access.agents?.install ?? executeBootstrap;
  try {
    const [outcome] = await install({ ...order(), machines: [machine], freesPorts: isManager });
    if (outcome?.ok === true) access.prepared?.set(machine.id, mesh);
    return outcome as Outcome<Bootstrapped>;
  } catch (error) {
    return { name: machine.name, ok: false, error: asBeltError(error) };
  }
}
