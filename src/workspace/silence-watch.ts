/**
 * Lets a recovery wait once for its unreachable machines, instead of in each of its steps.
 *
 * The machines are asked while the clouds are listed. One that is presumed lost and misses this first attempt counts as
 * unreachable for the steps that follow, without another connection. Its second attempt, which gives an overloaded agent
 * 30 s, continues in the background. Meanwhile a recovery may plan, and order machines.
 *
 * Call `settle()` before the check that precedes an irreversible step. It waits for the second attempts, and that check
 * then asks the machines itself. Only the machines that belt has destroyed are never asked.
 */
import { monotonicMs } from '../concurrency/clock.ts';
import { runAll } from '../concurrency/run-all.ts';
import { waitingFor } from '../concurrency/trace.ts';
import { BeltError, isBeltError, isSilence, isSlowResponse } from '../errors.ts';
import { isSameMachine } from '../machines/identity.ts';
import type { Machine } from '../machines/machine.ts';
import { lostMachines } from '../planning/machines/deferred.ts';
import { destroyedForGood, presumeLost } from '../planning/recovery/presumed-lost.ts';
import { parseRelocations, type RelocationRule } from '../planning/recovery/relocate-regions.ts';
import type { Answer } from '../planning/swarm/survey.ts';
import { agentCacheIn } from '../swarm/client/agent-cache.ts';
import type { Swarm } from '../swarm/client/swarm.ts';
import { readDeferred } from './deferred-work.ts';
import type { Inventory } from './inventory/needs.ts';
import { refreshInventory } from './inventory/refresh.ts';
import { SILENT } from './listener.ts';
import { withRecordedSwarm } from './open-swarm.ts';
import type { SilenceWatch, Workspace, WorkspaceView } from './workspace.ts';

/** How long a machine may take to answer, and how long a probe stays valid, ms. */
export const ANSWER_MS = 2_000;
export const VALID_MS = 5_000;
/** A cloud whose regions all answer has usually listed its machines by then, ms. */
const SLOW_LIST_MS = 2_000;
/** How long plans may rely on a machine's silence after its last attempt, ms. A prompt can take hours. */
const PLANNING_MS = 15_000;
const CONCURRENCY = 500;

/** The attempts at one machine. Neither promise rejects. */
class Probe {
  readonly machine: Machine;
  readonly first = Promise.withResolvers<void>();
  readonly last = Promise.withResolvers<void>();
  /** The failure of the latest attempt, if the machine did not react. */
  silence: BeltError | undefined;
  /** In monotonic ms. */
  endedAt = Number.POSITIVE_INFINITY;

  constructor(machine: Machine) {
    this.machine = machine;
  }

  record({ failure }: Answer): void {
    this.silence = failure !== undefined && isSilence(failure) ? failure : undefined;
    this.first.resolve();
  }

  end(): void {
    this.endedAt = Math.min(this.endedAt, monotonicMs());
    this.first.resolve();
    this.last.resolve();
  }
}

async function runProbes(swarm: Swarm, probes: readonly Probe[], signal: AbortSignal): Promise<void> {
  const run = async (probe: Probe): Promise<void> => {
    const { name } = probe.machine;
    const answer = await swarm.askOnce(name, ANSWER_MS);
    probe.record(answer);

    const isManager = swarm.cache.managers.some((manager) => manager.name === name);
    if (probe.silence !== undefined && (isManager || isSlowResponse(probe.silence)))
      probe.record(await swarm.askAgain(answer));
    probe.end();
  };
  await runAll(probes, run, { limit: CONCURRENCY, signal, nameOf: ({ machine }) => machine.name });
}

class Watch implements SilenceWatch, AsyncDisposable {
  readonly #rules: readonly RelocationRule[];
  readonly #stop = new AbortController();
  readonly #running: Promise<void>[] = [];
  readonly #probes = new Map<string, Probe>();
  /** The probes of the machines that were presumed lost, and unreachable then. */
  readonly #declared = new Set<Probe>();
  readonly #gone = new Set<Probe>();
  readonly #reliedOn = new Set<Probe>();
  #destroyed: ReadonlySet<string> = new Set();
  #presumedAt = Number.NEGATIVE_INFINITY;
  #hasBegun = false;
  #isSettled = false;

  constructor(rules: readonly RelocationRule[]) {
    this.#rules = rules;
  }

  failureOf(name: string, record: Machine | undefined): BeltError | undefined {
    if (record === undefined && this.#destroyed.has(name))
      return new BeltError('unreachable', `${name} was destroyed`, { machine: name });

    const probe = this.#probes.get(name);
    if (probe === undefined || !isSameMachine(probe.machine, record)) return undefined;
    if (probe.silence === undefined || monotonicMs() > this.#validUntil(probe)) return undefined;

    this.#reliedOn.add(probe);
    return probe.silence;
  }

  #validUntil(probe: Probe): number {
    if (this.#gone.has(probe)) return this.#presumedAt + (this.#isSettled ? VALID_MS : PLANNING_MS);
    if (this.#isSettled || !this.#declared.has(probe)) return Number.NEGATIVE_INFINITY;
    return Math.max(this.#presumedAt, probe.endedAt) + PLANNING_MS;
  }

  get awaitsSlowAgent(): boolean {
    return [...this.#declared].some(({ silence, endedAt }) => isSlowResponse(silence) && endedAt > monotonicMs());
  }

  get lateAnswers(): string[] {
    return [...this.#reliedOn].flatMap(({ silence, machine }) => (silence === undefined ? machine.name : []));
  }

  get isSettled(): boolean {
    return this.#isSettled;
  }

  async refresh(ws: WorkspaceView): Promise<Inventory> {
    if (this.#hasBegun || !ws.cluster().exists) return refreshInventory(ws, 'verified');
    this.#hasBegun = true;

    const cache = agentCacheIn(ws.cluster().files.folder);
    const recorded = Object.values(ws.cluster().state.machines);
    const removed = cache.managers.filter(({ id }) => cache.isDestroyed(id)).map(({ name }) => name);
    this.#destroyed = new Set(destroyedForGood(removed, recorded, lostMachines(readDeferred(ws))));

    const timer = setTimeout(() => this.#ask(ws, recorded), SLOW_LIST_MS);
    const inventory = await refreshInventory(ws, 'verified').finally(() => clearTimeout(timer));
    await this.#presume(ws, inventory);
    return inventory;
  }

  async settle(): Promise<void> {
    for (const { machine, last } of this.#declared) await waitingFor(`an answer of ${machine.name}`, last.promise);
    this.#isSettled = true;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    for (const running of this.#running) await running;
  }

  async #presume(ws: WorkspaceView, { machines, fleet }: Inventory): Promise<void> {
    const presumed = presumeLost(Object.values(machines), this.#rules, fleet);
    const declared = presumeLost(Object.values(machines), this.#rules, null);
    this.#ask(
      ws,
      Object.values(machines).filter(({ name }) => presumed.has(name)),
    );

    const awaitProbe = async (probe: Probe): Promise<void> => {
      await probe.first.promise;
      const { name } = probe.machine;
      // A machine that accepts connections contradicts its cloud, so only a declaration counts for it.
      if (presumed.get(name) === 'gone' && !isSlowResponse(probe.silence)) return;
      if (declared.has(name)) presumed.set(name, 'declared');
      // No check follows a dry run.
      if (!declared.has(name) || ws.choice.dryRun === true) await probe.last.promise;
    };
    for (const probe of this.#probes.values())
      await waitingFor(`an answer of ${probe.machine.name}`, awaitProbe(probe));

    for (const [name, presumption] of presumed) {
      const probe = this.#probes.get(name);
      if (probe?.silence !== undefined) (presumption === 'gone' ? this.#gone : this.#declared).add(probe);
    }
    this.#presumedAt = monotonicMs();
  }

  /** Starts the probes that have not begun. If they fail, each step asks the machines itself. */
  #ask(origin: WorkspaceView, machines: readonly Machine[]): void {
    const probes = machines
      .filter((machine) => !isSameMachine(this.#probes.get(machine.name)?.machine, machine))
      .map((machine) => new Probe(machine));
    if (probes.length === 0) return;
    for (const probe of probes) this.#probes.set(probe.machine.name, probe);

    const signal = AbortSignal.any([origin.signal, this.#stop.signal]);
    const ws = origin.with({ silence: undefined, link: undefined }, { signal, listener: SILENT });
    const run = async (): Promise<void> =>
      withRecordedSwarm(ws, ws.cluster(), [], (swarm) => runProbes(swarm, probes, signal));
    const endAll = (): void => {
      for (const probe of probes) probe.end();
    };
    this.#running.push(run().then(endAll, endAll));
  }
}

/** `refreshInventory()` with the clouds' lists, which also starts the workspace's watch. */
export const refreshAndProbe = (ws: WorkspaceView): Promise<Inventory> =>
  ws.choice.silence?.refresh(ws) ?? refreshInventory(ws, 'verified');

const mayFollowFromSilence = ({ code, reason }: BeltError): boolean =>
  code === 'refused' || code === 'no_quorum' || reason === 'no_survivor';

/**
 * Runs a recovery with a watch. `relocate` has the places that are declared lost. If the recovery refuses, and one of
 * their machines was only slow, it runs again with that machine's answer.
 */
export async function withSilenceWatch<T>(
  origin: Workspace,
  relocate: readonly string[] | undefined,
  recover: (ws: Workspace) => Promise<T>,
): Promise<T> {
  if (origin.choice.silence !== undefined) return recover(origin);

  await using silence = new Watch(parseRelocations(relocate ?? []));
  try {
    return await recover(origin.with({ silence }));
  } catch (error) {
    if (!isBeltError(error) || !mayFollowFromSilence(error)) throw error;

    await silence.settle();
    if (silence.lateAnswers.length === 0) throw error;
    return await recover(origin.with({ silence }));
  }
}
