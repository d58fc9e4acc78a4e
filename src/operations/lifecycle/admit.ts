/**
 * Makes machines nodes: bootstrap, the group's setup, the join, and then labels and availability.
 *
 * Each worker advances by itself, and those that are ready at about the same time join together. Managers wait for each
 * other, because Raft takes them one at a time. Every part is safe to repeat.
 */
import pLimit, { type LimitFunction } from 'p-limit';

import type { Bootstrapped } from '../../bootstrap/bootstrap-machine.ts';
import { asBeltError, type BeltError, type Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { failed } from '../../machines/outcome.ts';
import type { Report } from '../../machines/progress.ts';
import { groupsByMachine, type NodeSettings, type NodeSpec, specOf } from '../../planning/lifecycle/node-spec.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import { recordBootstrapped } from '../../swarm/client/record-bootstrap.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { applySettings } from '../../swarm/nodes/apply-settings.ts';
import { type Admit, type Joined, joinersToBootstrap, joinMachines, type JoinRequest } from '../../swarm/nodes/join.ts';
import { BootstrapPipeline } from '../../swarm/nodes/pipeline.ts';
import { clearPendingNodes, readPendingNodes } from '../../swarm/records/pending-nodes.ts';
import { withOwnPins } from '../../swarm/volumes/read-data.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { GroupState, type StoredGroups } from '../declaration/group-state.ts';
import { inBatches } from './in-batches.ts';
import { lacksSetupTest, recordSetups, setUpMachine, showSetupOutput } from './set-up.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';

/** How long machines that are ready wait for another one, ms. Swarm places tasks on the first nodes to join. */
const BATCH_MS = 3_000;

/** What the cluster knows about the nodes that it expects. */
export interface NodeIntent {
  /** Null if the caller's own steps set up and label the groups' machines, or there are no groups yet. */
  readonly groups: StoredGroups | null;
  /** The settings of the nodes that are being replaced. */
  readonly pending: ReadonlyMap<string, NodeSettings>;
}

export const NO_INTENT: NodeIntent = { groups: null, pending: new Map() };

export async function readIntent(swarm: RecordClient): Promise<NodeIntent> {
  const [groups, pending] = await Promise.all([GroupState.read(swarm), readPendingNodes(swarm)]);
  return { groups: groups.current, pending };
}

export interface AdmitRequest extends JoinRequest {
  readonly intent: NodeIntent;
}

/** A machine whose bootstrap and setup have ended. */
interface Prepared {
  readonly machine: Machine;
  /** Set if the bootstrap has not been recorded yet. */
  readonly bootstrap: Outcome<Bootstrapped> | null;
  readonly error: BeltError | null;
}

export class Admission implements AsyncDisposable {
  readonly #ws: WorkspaceView;
  readonly #access: SwarmAccess;
  readonly #request: AdmitRequest;
  readonly #report: Report;
  readonly #specs = new Map<string, NodeSpec>();
  readonly #needSetup = new Set<string>();
  readonly #setUpLimit: LimitFunction;
  readonly #pipeline: BootstrapPipeline;
  readonly #stop = new AbortController();
  readonly #outcomes = new Map<string, Outcome<Joined>>();
  #batches: AsyncGenerator<Prepared[], void> | null = null;
  #ready: readonly Prepared[] = [];

  constructor(ws: WorkspaceView, access: SwarmAccess, request: AdmitRequest, report: Report) {
    this.#ws = ws;
    this.#access = access;
    this.#request = request;
    this.#report = report;

    const { groups, pending } = request.intent;
    const owners = groupsByMachine(groups?.groups ?? {});
    const lacksSetup = groups === null ? () => false : lacksSetupTest(groups);
    for (const machine of request.machines) {
      const { name } = machine;
      const group = owners.get(name);
      this.#specs.set(name, specOf(name, { group, lastKnown: pending.get(name) }));
      if (group !== undefined && lacksSetup(machine, group)) this.#needSetup.add(name);
    }

    this.#setUpLimit = pLimit(access.limit);
    this.#pipeline = new BootstrapPipeline(access);
    this.#pipeline.report = report;
  }

  /** Starts to prepare every machine, and resolves when the first ones can join. */
  async prepare(): Promise<void> {
    if (this.#batches !== null) return;

    const { machines, role } = this.#request;
    const bootstraps = await this.#startBootstraps();
    const prepared = machines.map((machine) => this.#prepareOne(machine, bootstraps.get(machine.name)));
    this.#batches = inBatches(prepared, role === 'manager' ? Number.POSITIVE_INFINITY : BATCH_MS);
    await this.#awaitBatch();
  }

  /** Returns the outcomes in the order of the machines. */
  async join(): Promise<Outcome<Joined>[]> {
    await this.prepare();
    while (this.#ready.length > 0) {
      await this.#joinBatch(this.#ready);
      await this.#awaitBatch();
    }
    return this.#request.machines.map(({ name }) => this.#outcomes.get(name) as Outcome<Joined>);
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    return this.#pipeline.close();
  }

  async #startBootstraps(): Promise<Map<string, Promise<Omit<Prepared, 'machine'>>>> {
    const access = this.#access;
    const { machines, role, isBootstrapped } = this.#request;
    const bare = isBootstrapped === true ? [] : joinersToBootstrap(access, machines);
    if (bare.length === 0) return new Map();

    this.#report({ done: 0, failed: 0, total: bare.length, note: 'bootstrapping machines' });
    const errorOf = (outcome: Outcome<unknown>): BeltError | null => (outcome.ok ? null : outcome.error);
    // A bootstrap may restart an agent, which only one manager may do at a time.
    if (role === 'manager' || bare.some(({ name }) => access.swarm.cache.managers.some((one) => one.name === name))) {
      const outcomes = await bootstrapAll(access, bare, {}, this.#report);
      return new Map(outcomes.map((one) => [one.name, Promise.resolve({ bootstrap: null, error: errorOf(one) })]));
    }

    const arrivals = bare.map((machine) => ({ machine, isManager: false }));
    const outcomes = this.#pipeline.add(arrivals, access.cluster.mesh === true);
    return new Map(
      [...outcomes].map(([name, one]) => [name, one.then((bootstrap) => ({ bootstrap, error: errorOf(bootstrap) }))]),
    );
  }

  async #prepareOne(machine: Machine, bootstrapping?: Promise<Omit<Prepared, 'machine'>>): Promise<Prepared> {
    const { bootstrap = null, error = null } = (await bootstrapping) ?? {};
    const group = this.#specs.get(machine.name)?.group;
    if (error !== null || !group || !this.#needSetup.has(machine.name)) return { machine, bootstrap, error };

    const access = { ...this.#access, signal: AbortSignal.any([this.#access.signal, this.#stop.signal]) };
    try {
      const failure = await this.#setUpLimit(() => setUpMachine(this.#ws, access, { machine, group }, this.#report));
      if (failure !== null) showSetupOutput(this.#ws, machine.name, failure);
      return { machine, bootstrap, error: failure?.error ?? null };
    } catch (cause) {
      return { machine, bootstrap, error: asBeltError(cause, 'failed', { machine: machine.name }) };
    }
  }

  async #awaitBatch(): Promise<void> {
    this.#pipeline.reportAwaited();
    this.#ready = (await this.#batches?.next())?.value ?? [];
    const bootstraps = this.#ready.flatMap(({ bootstrap }) => bootstrap ?? []);
    if (bootstraps.length === 0) return;

    await recordBootstrapped(this.#access, bootstraps);
    // The handshakes overlap the journal's writes and the request for the token.
    this.#access.swarm.connectAhead(
      bootstraps.flatMap(({ ok, name }) => (ok ? name : [])).slice(0, this.#access.limit),
    );
  }

  async #joinBatch(batch: readonly Prepared[]): Promise<void> {
    for (const { machine, error } of batch)
      if (error !== null) this.#outcomes.set(machine.name, failed(machine.name, error));
    const machines = batch.flatMap(({ machine, error }) => (error === null ? machine : []));

    const earlier = [...this.#outcomes.values()];
    const doneBefore = earlier.filter(({ ok }) => ok).length;
    const report: Report = ({ done, failed: failures, ...rest }) =>
      this.#report({
        ...rest,
        total: this.#request.machines.length,
        ...(done !== undefined && { done: doneBefore + done }),
        ...(failures !== undefined && { failed: earlier.length - doneBefore + failures }),
      });
    if (machines.length === 0) return report({ done: 0, failed: 0 });

    await this.#recordSetups(machines);
    const outcomes = await joinMachines(this.#access, { ...this.#request, machines }, report);
    for (const outcome of outcomes) {
      this.#outcomes.set(outcome.name, outcome);
      if (outcome.ok) for (const warning of outcome.value.warnings) this.#ws.tell('join_problem', warning);
    }
    await this.#applySpecs(outcomes.flatMap(({ name, ok }) => (ok ? name : [])));
  }

  #recordSetups(machines: readonly Machine[]): Promise<void> {
    const done = machines.flatMap(({ name }) => {
      const group = this.#specs.get(name)?.group;
      return group && this.#needSetup.has(name) ? [[name, group] as const] : [];
    });
    const all = done.length === 0 ? [] : [...Object.values(this.#ws.cluster().state.machines), ...machines];
    return recordSetups(this.#ws, this.#access.swarm, all, new Map(done));
  }

  async #applySpecs(names: readonly string[]): Promise<void> {
    const access = this.#access;
    const settings = new Map<string, NodeSettings>();
    for (const { name, labels, availability } of names.flatMap((one) => this.#specs.get(one) ?? []))
      settings.set(name, { labels: await withOwnPins(access, name, labels), availability });

    const outcomes = await applySettings(access, settings);
    for (const outcome of outcomes) if (!outcome.ok) this.#outcomes.set(outcome.name, outcome);
    const { pending } = this.#request.intent;
    await clearPendingNodes(
      access.swarm,
      outcomes.flatMap(({ name, ok }) => (ok && pending.has(name) ? name : [])),
    );
  }
}

export async function admitNodes(
  ws: WorkspaceView,
  access: SwarmAccess,
  request: AdmitRequest,
  report: Report,
): Promise<Outcome<Joined>[]> {
  await using admission = new Admission(ws, access, request, report);
  return await admission.join();
}

export function admitWith(ws: WorkspaceView, intent: NodeIntent): Admit {
  return (access, request, report) => admitNodes(ws, access, { ...request, intent }, report);
}

/** The addresses of the managers that a new node can join through. */
export async function reachableManagers(swarm: Swarm): Promise<string[]> {
  const { voters, reachable } = await swarm.survey();
  return voters.filter(({ name }) => reachable.includes(name)).map(({ address }) => address);
}
