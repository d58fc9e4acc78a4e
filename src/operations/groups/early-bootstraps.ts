/**
 * Bootstraps the new machines of `belt apply` in the background while its rounds continue. The planner sees which
 * machines are still being bootstrapped and joins the others, so a slow machine delays no other.
 */
import type { ObservedState, RoundPolicy } from '../../planning/groups/observed-state.ts';
import { machinesToBootstrap } from '../../planning/groups/reconcile.ts';
import { compressNames } from '../../range/compress.ts';
import { throwBootstrapFailures } from '../../swarm/client/operations.ts';
import { recordBootstrapped } from '../../swarm/client/record-bootstrap.ts';
import { type Arrival, bootstrapsOf, NodePipeline } from '../lifecycle/pipeline.ts';
import { agentCache, requiresMeshSoFar, withSwarmAccess } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { GroupContext } from './context.ts';
import { recordResults } from './record-results.ts';
import type { WaitProgress } from './wait-progress.ts';
import { failureText } from '../../machines/outcome-error.ts';
import type { SetupFailure } from '../../bootstrap/group-setup.ts';
import type { Machine } from '../../machines/machine.ts';
import { lacksSetup } from '../../planning/groups/setup-state.ts';
import { setUpMachine } from '../lifecycle/set-up.ts';

interface Session {
  readonly pipeline: NodePipeline;
  readonly close: () => Promise<void>;
}

export class EarlyBootstraps implements AsyncDisposable {
  readonly #ctx: GroupContext;
  /** Holds the cluster lock. Null while no machine is being bootstrapped. */
  #session: Session | null = null;
  readonly #managers: ReadonlySet<string>;
  /** The results of the setups that have followed a bootstrap. The step `setup` takes them. */
  readonly setups: Map<string, SetupFailure | null> = new Map();

  /** The workspace must have a shared lock, and so must the workspaces of the rounds. */
  constructor(ctx: GroupContext) {
    this.#ctx = ctx;
    this.#managers = new Set(ctx.desired.groups.flatMap(({ role, names }) => (role === 'manager' ? names : [])));
  }

  get isBusy(): boolean {
    return this.#unreleased().length > 0;
  }

  /**
   * Records finished machines, starts those that are up, and returns `observed` with the unfinished ones marked.
   * Throws if a manager fails before the swarm exists.
   */
  async advance(observed: ObservedState, rules: RoundPolicy, desired = this.#ctx.desired): Promise<ObservedState> {
    const { ws, groupState } = this.#ctx;
    await this.#release(observed.voters.length > 0, rules.now);
    const { files, state } = ws.cluster();
    const bootstrapped = new Set(agentCache(files).bootstrapped);
    const arrivals = machinesToBootstrap(desired, observed, groupState.current.history, rules)
      .filter((name) => !bootstrapped.has(name) && this.#session?.pipeline.has(name) !== true)
      .flatMap((name) => state.machines[name] ?? [])
      .map((machine) => ({
        machine,
        isManager: this.#managers.has(machine.name),
        setUp: this.#setupOf(machine, observed),
      }));
    if (arrivals.length > 0) {
      this.#session ??= await openSession(ws);
      this.#session.pipeline.add(arrivals, await requiresMeshSoFar(ws, state));
    }
    if (!this.isBusy && ![...observed.members.values()].some(({ machine }) => machine === 'coming'))
      await this.#close();
    const members = new Map(observed.members);
    for (const name of this.#unreleased()) {
      const member = members.get(name);
      if (member !== undefined) members.set(name, { ...member, isBootstrapping: true });
    }
    return { ...observed, members };
  }

  /** Shows progress until machines are ready to join, or for `limitMs`. */
  async wait(limitMs: number, progress: WaitProgress): Promise<void> {
    const pipeline = this.#session?.pipeline;
    if (pipeline === undefined) return;
    const names = this.#unreleased();
    const end = performance.now() + limitMs;
    const report = await progress.show('bootstrap', `bootstrapping ${compressNames(names)}`);
    const finished = (): number => names.filter((name) => !pipeline.isPending(name)).length;
    pipeline.report = ({ note }) => report({ note: `${finished()} of ${names.length} finished, ${note}` });
    pipeline.reportAwaited();
    try {
      await pipeline.wait(() =>
        Math.min(end - performance.now(), ...this.#batches().map((one) => pipeline.delayMs(one))),
      );
    } finally {
      pipeline.report = () => undefined;
    }
  }

  /** Waits until the machines that are being bootstrapped can be released. Returns false if `end` settles first. */
  async awaitBatchBefore(end: Promise<unknown>): Promise<boolean> {
    const pipeline = this.#session?.pipeline;
    if (pipeline === undefined) return true;

    const isReleased = pipeline.wait(() => pipeline.delayMs(pipeline.names)).then(() => true);
    isReleased.catch(() => undefined);
    return await Promise.race([isReleased, Promise.allSettled([end]).then(() => false)]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#close();
  }

  #setupOf(machine: Machine, { members }: ObservedState): Arrival['setUp'] {
    const { ws, desired, declared } = this.#ctx;
    const owner = desired.groups.find(({ names }) => names.includes(machine.name));
    const member = members.get(machine.name);
    if (owner?.role !== 'worker' || member === undefined || !lacksSetup(owner, member)) return undefined;

    const group = { name: owner.name, entry: declared.groups[owner.name] ?? {} };
    return async (access, report) =>
      void this.setups.set(machine.name, await setUpMachine(ws, access, { machine, group }, report));
  }

  #unreleased(): string[] {
    return this.#session?.pipeline.names ?? [];
  }

  /** Managers and workers are released separately, so that the swarm forms while the workers are bootstrapped. */
  #batches(): string[][] {
    return [...Map.groupBy(this.#unreleased(), (name) => this.#managers.has(name)).values()];
  }

  async #release(hasSwarm: boolean, now: number): Promise<void> {
    const { ws } = this.#ctx;
    const pipeline = this.#session?.pipeline;
    if (pipeline === undefined) return;
    const due = this.#batches().filter((batch) => pipeline.delayMs(batch) <= 0);
    const outcomes = bootstrapsOf(pipeline.take(due.flat()));
    if (outcomes.length === 0) return;
    // The pipeline's own connection may predate the swarm.
    await withSwarmAccess(ws, (access) => recordBootstrapped(access, outcomes, { mayHaveSwarm: hasSwarm }));
    if (!hasSwarm) throwBootstrapFailures(outcomes.filter(({ name }) => this.#managers.has(name)));
    const joinFailures = Object.fromEntries(
      outcomes.flatMap((one) => (one.ok ? [] : [[one.name, failureText(one.error)]])),
    );
    const results = { refused: {}, hadCapacity: [], notCreated: [], joinFailures };
    recordResults(this.#ctx, results, now);
  }

  async #close(): Promise<void> {
    const session = this.#session;
    this.#session = null;
    await session?.close();
  }
}

/** Keeps the cluster's credentials and connections open until the session is closed. */
function openSession(ws: Workspace): Promise<Session> {
  const opened = Promise.withResolvers<Session>();
  const closing = Promise.withResolvers<void>();
  const running: Promise<void> = withSwarmAccess(ws, async (access) => {
    await using pipeline = new NodePipeline(access);
    const close = (): Promise<void> => {
      closing.resolve();
      return running;
    };
    opened.resolve({ pipeline, close });
    await closing.promise;
  });
  running.catch(opened.reject);
  return opened.promise;
}
