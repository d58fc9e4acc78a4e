/**
 * Makes machines nodes: bootstrap, the group's setup, the join, and then labels, availability and a test
 * of the overlay traffic.
 *
 * Each worker advances by itself, and those that are ready at about the same time join together. Managers wait for each
 * other, because Raft takes them one at a time. Every part is safe to repeat.
 */
import { memoize } from 'es-toolkit/function';

import type { Outcome } from '../../errors.ts';
import type { Command } from '../../hint.ts';
import type { Machine } from '../../machines/machine.ts';
import { failed } from '../../machines/outcome.ts';
import type { Report } from '../../machines/progress.ts';
import { groupsByMachine, type NodeSettings, specOf } from '../../planning/lifecycle/node-spec.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import { recordBootstrapped } from '../../swarm/client/record-bootstrap.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { applySettings } from '../../swarm/nodes/apply-settings.ts';
import { type Admit, type Joined, joinersToBootstrap, joinMachines, type JoinRequest } from '../../swarm/nodes/join.ts';
import {
  clearPendingNodes,
  endsWithAdmission,
  type PendingNodes,
  readPendingNodes,
} from '../../swarm/records/pending-nodes.ts';
import { withOwnPins } from '../../swarm/volumes/read-data.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { GroupState, type StoredGroups } from '../declaration/group-state.ts';
import { type Arrival, bootstrapsOf, NodePipeline, type Prepared } from './pipeline.ts';
import { type DueSetup, dueSetups, recordSetups, requireSetup } from './set-up.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { journalDecision, journalOf, namesOfEntry } from '../../swarm/records/journal.ts';
import { unfinishedIn } from '../../swarm/records/unfinished.ts';
import { secureJoiners } from '../hosts/secure-hosts.ts';
import { together } from '../../concurrency/together.ts';
import { settleTestedNodes, stayingDrained, type TestedOverlay, testJoinedNodes } from '../network/confirm-overlay.ts';
import { openSwarmPortsCommand } from '../hosts/open-firewalls.ts';

/** What the cluster knows about the nodes that it expects. */
export interface NodeIntent {
  /** Null if the caller's own steps set up and label the groups' machines, or there are no groups yet. */
  readonly groups: StoredGroups | null;
  /** The settings of the nodes that are being replaced. */
  readonly pending: PendingNodes;
}

export const NO_INTENT: NodeIntent = { groups: null, pending: new Map() };

export async function readIntent(swarm: RecordClient): Promise<NodeIntent> {
  const [groups, pending] = await Promise.all([GroupState.read(swarm), readPendingNodes(swarm)]);
  return { groups: groups.current, pending };
}

export interface AdmitRequest extends JoinRequest {
  readonly intent: NodeIntent;
  /** The setup of a caller that records it itself. A machine does not join if it throws. */
  readonly setUp?: ((machine: Machine, access: SwarmAccess, report: Report) => Promise<void>) | undefined;
}

export class Admission implements AsyncDisposable {
  readonly #ws: WorkspaceView;
  readonly #access: SwarmAccess;
  readonly #request: AdmitRequest;
  readonly #report: Report;
  readonly #setups: ReadonlyMap<string, DueSetup>;
  readonly #pipeline: NodePipeline;
  readonly #outcomes = new Map<string, Outcome<Joined>>();
  /** Null until the machines are being prepared. */
  #ready: readonly Prepared[] | null = null;

  constructor(ws: WorkspaceView, access: SwarmAccess, request: AdmitRequest, report: Report) {
    this.#ws = ws;
    this.#access = access;
    this.#request = request;
    this.#report = report;
    this.#pipeline = new NodePipeline(access, report);

    const { groups } = request.intent;
    const setups = groups === null ? [] : dueSetups(groups, request.machines);
    this.#setups = new Map(setups.map((due) => [due.machine.name, due]));
  }

  /** Starts to prepare every machine, and resolves when the first ones can join. */
  async prepare(): Promise<void> {
    if (this.#ready !== null) return;

    const access = this.#access;
    const { machines, isBootstrapped } = this.#request;
    const bare = new Set(isBootstrapped === true ? [] : joinersToBootstrap(access, machines));
    if (bare.size > 0) this.#report({ done: 0, failed: 0, total: bare.size, note: 'bootstrapping machines' });
    if (this.#hasManagers([...bare])) {
      for (const outcome of await bootstrapAll(access, [...bare], {}, this.#report))
        if (!outcome.ok) this.#outcomes.set(outcome.name, outcome);
      bare.clear();
    }

    const arrivals = machines
      .filter(({ name }) => !this.#outcomes.has(name))
      .map((machine) => ({ machine, isManager: false, hasAgent: !bare.has(machine), setUp: this.#setupOf(machine) }));
    this.#pipeline.add(arrivals, access.cluster.mesh === true);
    await this.#awaitBatch();
  }

  /** Whether every machine has finished its bootstrap, so that its record and its keys no longer change. */
  get isPrepared(): boolean {
    return this.#ready !== null && this.#pipeline.names.length === 0;
  }

  /** Returns the outcomes in the order of the machines. */
  async join(): Promise<Outcome<Joined>[]> {
    await this.prepare();
    do {
      await this.#joinBatch(this.#ready ?? []);
      await this.#awaitBatch();
    } while (this.#ready?.length);
    return this.#request.machines.map(({ name }) => this.#outcomes.get(name) as Outcome<Joined>);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#pipeline[Symbol.asyncDispose]();
  }

  /** A bootstrap may restart an agent, which only one manager may do at a time. */
  #hasManagers(bare: readonly Machine[]): boolean {
    const { managers } = this.#access.swarm.cache;
    return bare.some(({ name }) => this.#request.role === 'manager' || managers.some((one) => one.name === name));
  }

  #setupOf(machine: Machine): Arrival['setUp'] {
    const { setUp } = this.#request;
    if (setUp !== undefined) return (access, report) => setUp(machine, access, report);

    const due = this.#setups.get(machine.name);
    return due && ((access, report) => requireSetup(this.#ws, access, due, report));
  }

  async #awaitBatch(): Promise<void> {
    const pipeline = this.#pipeline;
    const { names } = pipeline;
    const quietMs = this.#request.role === 'manager' ? Number.POSITIVE_INFINITY : undefined;
    pipeline.reportAwaited();
    await pipeline.wait(() => pipeline.delayMs(names, quietMs));
    this.#ready = pipeline.take(names);

    const bootstraps = bootstrapsOf(this.#ready);
    if (bootstraps.length === 0) return;

    await recordBootstrapped(this.#access, bootstraps);
    // The handshakes overlap the journal's writes and the request for the token.
    this.#access.swarm.connectAhead(
      bootstraps.flatMap(({ ok, name }) => (ok ? name : [])).slice(0, this.#access.limit),
    );
  }

  async #joinBatch(batch: readonly Prepared[]): Promise<void> {
    for (const { name, error } of batch) if (error !== null) this.#outcomes.set(name, failed(name, error));
    const ready = new Set(batch.flatMap(({ name, error }) => (error === null ? name : [])));
    const machines = await this.#secure(this.#request.machines.filter(({ name }) => ready.has(name)));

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
    const request = { ...this.#request, machines, commandsToOpen: this.#commandsToOpen() };
    const outcomes = await joinMachines(this.#access, request, report);
    for (const outcome of outcomes) {
      this.#outcomes.set(outcome.name, outcome);
      if (outcome.ok) for (const warning of outcome.value.warnings) this.#ws.tell('join_problem', warning);
    }
    const joined = outcomes.flatMap(({ name, ok }) => (ok ? name : []));
    const tested = this.#request.areMembers === true ? [] : outcomes;
    const [failures, overlay] = await together(
      applyIntent(this.#access, joined, this.#request.intent),
      testJoinedNodes(this.#ws, this.#access, tested),
    );
    for (const failure of failures) this.#outcomes.set(failure.name, failure);
    await endPending(
      this.#ws,
      this.#access.swarm,
      joined.filter((name) => this.#outcomes.get(name)?.ok),
      this.#request.intent,
    );
    await this.#settleOverlay(outcomes, overlay);
  }

  /** Many joiners fail at the same managers, whose firewalls are read once. */
  #commandsToOpen(): JoinRequest['commandsToOpen'] {
    const { swarm } = this.#access;
    const read = (names: readonly string[]): Promise<Command[]> =>
      openSwarmPortsCommand(
        this.#ws,
        names.flatMap((name) => swarm.machine(name) ?? []),
      );
    return memoize(read, { getCacheKey: (names) => names.join() });
  }

  /** A recovery continues without the nodes whose traffic is blocked. A former member keeps its tasks. */
  async #settleOverlay(outcomes: readonly Outcome<Joined>[], { blocked, rows }: TestedOverlay): Promise<void> {
    const { onDefect } = this.#access;
    const mayDrain = (one: Outcome<Joined>): boolean => !one.ok || !one.value.already || onDefect !== undefined;
    const passed = outcomes.flatMap(({ name, ok }) => (ok && !blocked.has(name) ? name : []));
    const toDrain = outcomes.flatMap((one) => (blocked.has(one.name) && mayDrain(one) ? one.name : []));
    await settleTestedNodes(this.#access, rows, { passed, toDrain });

    for (const [name, error] of blocked) {
      if (onDefect !== undefined) onDefect(name, error);
      else this.#outcomes.set(name, failed(name, toDrain.includes(name) ? stayingDrained(error) : error));
    }
  }

  /** Returns the machines that may join. An engine that is in the swarm already keeps its network and its firewall. */
  async #secure(machines: readonly Machine[]): Promise<readonly Machine[]> {
    if (machines.length === 0 || this.#request.areMembers === true) return machines;

    const refused = await secureJoiners(this.#ws, this.#access, machines);
    for (const outcome of refused) this.#outcomes.set(outcome.name, outcome);
    return machines.filter(({ name }) => !refused.some((one) => one.name === name));
  }

  #recordSetups(machines: readonly Machine[]): Promise<void> {
    const done = machines.flatMap(({ name }) => this.#setups.get(name) ?? []);
    const all = done.length === 0 ? [] : [...Object.values(this.#ws.cluster().state.machines), ...machines];
    return recordSetups(this.#ws, this.#access.swarm, all, done);
  }
}

/** Gives nodes their labels and availability, and returns the failures. */
export async function applyIntent(
  access: Pick<SwarmAccess, 'swarm' | 'signal' | 'defects'>,
  names: readonly string[],
  { groups, pending }: NodeIntent,
): Promise<Outcome<never>[]> {
  const owners = groupsByMachine(groups?.groups ?? {});
  const settings = new Map<string, NodeSettings>();
  for (const name of names) {
    const { labels, availability } = specOf(name, { group: owners.get(name), lastKnown: pending.get(name) });
    settings.set(name, { labels: await withOwnPins(access, name, labels), availability });
  }

  return (await applySettings(access, settings)).filter((outcome) => !outcome.ok);
}

/**
 * Ends the replacement of nodes that are back, or were removed for good. An unfinished `belt recover` of them ends too, or
 * its rerun would recreate them.
 */
export async function endPending(
  ws: WorkspaceView,
  swarm: Swarm,
  names: readonly string[],
  { pending }: Pick<NodeIntent, 'pending'>,
): Promise<void> {
  const ended = names.filter((name) => endsWithAdmission(pending.get(name)));
  if (ended.length === 0) return;

  await clearPendingNodes(swarm, ended);
  if (ws.command === 'recover') return;

  const unfinished = unfinishedIn(await journalOf(swarm), ws.ports.now()).filter(({ action }) => action === 'recover');
  const settled = unfinished.flatMap(namesOfEntry).filter((name) => ended.includes(name));
  if (settled.length > 0)
    await journalDecision(swarm, { action: 'recover', on: settled, why: `ended by ${ws.command}` });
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

/** The admission for the code below the lifecycle. Each call reads the intent again. */
export function admitWith(ws: WorkspaceView, read: (swarm: RecordClient) => NodeIntent | Promise<NodeIntent>): Admit {
  return async (access, request, report) =>
    admitNodes(ws, access, { ...request, intent: await read(access.swarm) }, report);
}

/** The addresses of the managers that a new node can join through. */
export async function reachableManagers(swarm: Swarm): Promise<string[]> {
  const { voters, reachable } = await swarm.survey();
  return voters.filter(({ name }) => reachable.includes(name)).map(({ address }) => address);
}
