/**
 * The calls of the cluster plane as the leader answers them: reads of the state, and writes with the refusals that keep
 * a quorum.
 */
import { BeltError, cmd } from '../../errors.ts';
import { changeRole, moveEngine, removeNode } from '../store/engine-settings.ts';
import type { Departure } from './departure.ts';
import { decideWrite } from './decide-write.ts';
import { CLEAR_SCHEDULE } from '../store/backup-schedule.ts';
import type { Change } from '../store/commands.ts';
import type { NodeRecord } from '../store/records.ts';
import type { CheckedParams, CallResult } from '../protocol/calls.ts';
import type { EngineNode } from '../engine/engine.ts';
import { summarizeEngines } from '../engine/summary.ts';
import type { RaftGroup } from '../member/group.ts';
import { detailText, journalEntries, closeInterruptedEntries, readDetail } from './journal.ts';
import { nodeRow, nodeRows, swarmStatus, type Sight } from './view.ts';
import { isAdopted } from '../engine/swarm-record.ts';
import { pinLabel } from '../../planning/volumes/pin-label.ts';
import { EVICTED_LABEL, SPOT_LABEL } from '../../planning/nodes/spot.ts';
import type { AgentProblem } from '../../schemas/agent-problem.ts';
import type { EngineDiagnosis } from '../../planning/engines/findings.ts';

export interface ClusterCallsOptions {
  readonly group: RaftGroup;
  readonly sight: () => Sight;
  /** Ms since 1970. */
  readonly now: () => number;
  /** The reconciler has something to do. */
  readonly wake: () => void;
  readonly departure: Departure;
  /** Takes a manager out of the engine's own quorum first. Rejects where that would break it, unless `force`. */
  readonly stepDown: (id: string, deadline: number, force: boolean) => Promise<void>;
  /** Has an engine leave Docker's swarm; it joins again by itself. */
  readonly sendAway: (id: string) => Promise<void>;
  /** What the operator should know of the engines. */
  readonly engines: () => {
    readonly warnings: readonly AgentProblem[];
    readonly rebuilding: boolean;
    readonly diagnosis: EngineDiagnosis | null;
  };
  /** Docker's nodes as the leader last saw them. */
  readonly dockerNodes: () => readonly EngineNode[];
}

/**
 * What every write carries: its request id, when a repeat was first sent (ms since 1970), and until when the caller
 * waits (monotonic ms).
 */
export interface Write {
  readonly request: string;
  readonly first?: number | undefined;
  readonly deadline: number;
  /** Who asks, for the journal. */
  readonly actor: string;
}

type Done = { changed: boolean };

/** Before the names of operators' notes among the settings. */
const NOTE = 'note/';

export class ClusterCalls {
  readonly #options: ClusterCallsOptions;

  constructor(options: ClusterCallsOptions) {
    this.#options = options;
  }

  async nodes(): Promise<CallResult<'cluster.nodes'>> {
    await this.#options.group.read();
    return { nodes: nodeRows(this.#options.sight()) };
  }

  async status(): Promise<CallResult<'cluster.status'>> {
    await this.#options.group.read();
    const status = swarmStatus(this.#options.sight());
    const { warnings, rebuilding, diagnosis } = this.#options.engines();
    const reported = [...status.reported, ...warnings];
    const engines = summarizeEngines(
      [...this.#options.group.state.tables.nodes.values()],
      this.#options.dockerNodes(),
      diagnosis,
    );
    return {
      ...status,
      warnings: reported.map(({ message }) => message),
      reported,
      rebuilding,
      engines,
      adopted: isAdopted(this.#options.group),
    };
  }

  async journal({ limit }: CheckedParams<'cluster.journal'>): Promise<CallResult<'cluster.journal'>> {
    const { group } = this.#options;
    await group.read();
    return { entries: journalEntries(group.state, limit) };
  }

  async beginOperation(
    { id, action, subject, again, at, ...told }: CheckedParams<'journal.begin'>,
    write: Write,
  ): Promise<Done> {
    const { group } = this.#options;
    await group.read();
    if (group.state.tables.operations.has(id)) return { changed: false };
    const detail = detailText({ actor: write.actor, ...told, times: at === undefined ? undefined : [at, null] });
    const changes: Change[] = [
      ...(again ? closeInterruptedEntries(group.state, action, subject) : []),
      { type: 'operation.intend', operation: id, kind: action, subject, detail },
    ];
    await group.write(write.request, { type: 'all', changes }, write.first);
    return { changed: true };
  }

  async endOperation({ id, state, says, at }: CheckedParams<'journal.end'>, write: Write): Promise<Done> {
    const { group } = this.#options;
    await group.read();
    const operation = group.state.tables.operations.get(id);
    if (operation?.state !== 'intended') return { changed: false };
    const begun = readDetail(operation.detail);
    const intendedAt = begun.times?.[0] ?? operation.intendedAt;
    const times: typeof begun.times = at === undefined ? begun.times : [intendedAt, Math.max(at, intendedAt)];
    const detail = detailText({ ...begun, says, times });
    await group.write(write.request, { type: 'operation.end', operation: id, state, detail }, write.first);
    return { changed: true };
  }

  async readNote({ name }: CheckedParams<'notes.read'>): Promise<CallResult<'notes.read'>> {
    const { group } = this.#options;
    await group.read();
    const note = group.state.tables.settings.get(NOTE + name);
    return { text: note?.value ?? null, revision: note?.revision ?? 0, now: Math.round(this.#options.now()) };
  }

  async writeNote(
    { name, text: value, revision: ifRevision }: CheckedParams<'notes.write'>,
    { request, first }: Write,
  ): Promise<CallResult<'notes.write'>> {
    const change = { type: 'setting.set', key: NOTE + name, value, ifRevision } as const;
    return { revision: await this.#options.group.write(request, change, first) };
  }

  async clearBackupSchedule({ request, first }: Write): Promise<Done> {
    await this.#options.group.write(request, CLEAR_SCHEDULE, first);
    return { changed: true };
  }

  /** Raft hands over to that manager; the engines' own leader is Docker's affair. */
  async lead({ node: ref }: CheckedParams<'nodes.lead'>): Promise<Done> {
    const { group } = this.#options;
    const node = await this.#node(ref);
    if (node.id === group.id) return { changed: false };
    const member = group.status().membership.members.find(({ id }) => id === node.id);
    if (member?.voter !== true)
      throw new BeltError('refused', `${node.name} is not a manager, so it cannot become the leader`, {
        machine: node.name,
        hint: cmd`belt swarm promote ${node.name}`,
      });
    await group.transfer(node.id);
    return { changed: true };
  }

  label({ node: ref, set, unset }: CheckedParams<'nodes.label'>, write: Write): Promise<Done> {
    return this.#change(ref, write, ({ id, labels }) => {
      const same =
        Object.entries(set).every(([key, value]) => labels[key] === value) &&
        unset.every((key) => !Object.hasOwn(labels, key));
      return same ? null : { type: 'node.label', node: id, set, remove: unset };
    });
  }

  /** Only an operator may move a pin, because that decides which copy of the data counts. */
  async pin({ node: ref, volumes }: CheckedParams<'volumes.pin'>, write: Write): Promise<Done> {
    const { id } = await this.#node(ref);
    for (const other of this.#options.group.state.tables.nodes.values()) {
      const taken = volumes.find((volume) => other.id !== id && Object.hasOwn(other.labels, pinLabel(volume)));
      if (taken !== undefined)
        throw new BeltError('forbidden', `${taken} is pinned to ${other.name}, and a deploy token cannot move it`);
    }
    return this.label(
      { node: ref, set: Object.fromEntries(volumes.map((volume) => [pinLabel(volume), 'true'])), unset: [] },
      write,
    );
  }

  availability({ node: ref, availability }: CheckedParams<'nodes.availability'>, write: Write): Promise<Done> {
    return this.#change(ref, write, (node) =>
      node.availability === availability ? null : { type: 'node.availability', node: node.id, availability },
    );
  }

  /** A node can only add these labels, so repeated calls cannot fill the log. */
  spot(caller: string, { evicted }: CheckedParams<'member.spot'>, write: Write): Promise<Done> {
    return this.#change(caller, write, ({ id, labels }) => {
      if (id !== caller || Object.hasOwn(labels, evicted ? EVICTED_LABEL : SPOT_LABEL)) return null;
      const notice = evicted ? { [EVICTED_LABEL]: new Date(this.#options.now()).toISOString() } : {};
      const label: Change = { type: 'node.label', node: id, set: { [SPOT_LABEL]: 'true', ...notice }, remove: [] };
      return evicted
        ? { type: 'all', changes: [label, { type: 'node.availability', node: id, availability: 'drain' }] }
        : label;
    });
  }

  /** Raft dials a manager by its address: that follows too. */
  async place({ node: ref, ...facts }: CheckedParams<'nodes.place'>, write: Write): Promise<Done> {
    const { group } = this.#options;
    const node = await this.#node(ref);
    const member = group.status().membership.members.find(({ id }) => id === node.id);
    const isMoved = member !== undefined && member.address !== facts.address;
    if (isMoved) await group.change({ kind: 'address', id: node.id, address: facts.address });
    const same = (['address', 'publicIpv4', 'privateIpv4', 'network'] as const).every(
      (key) => facts[key] === undefined || node[key] === facts[key],
    );
    if (!same) await group.write(write.request, { type: 'node.facts', node: node.id, facts }, write.first);
    return { changed: isMoved || !same };
  }

  async move({ node: ref }: CheckedParams<'nodes.move'>, write: Write): Promise<Done> {
    const node = await this.#node(ref);
    if (node.dockerId === null) return { changed: false };
    if (node.role === 'manager') await this.#stepAside(node);
    await this.#options.group.write(`${write.request}.begin`, moveEngine(node), write.first);
    await this.#options.stepDown(node.id, write.deadline, false);
    await this.#options.sendAway(node.id);
    return { changed: true };
  }

  release({ node: ref, agentVersion }: CheckedParams<'nodes.release'>, write: Write): Promise<Done> {
    return this.#change(ref, write, (node) =>
      node.agentVersion === agentVersion ? null : { type: 'node.facts', node: node.id, facts: { agentVersion } },
    );
  }

  async promote({ node: ref }: CheckedParams<'nodes.promote'>, write: Write): Promise<Done> {
    const node = await this.#node(ref);
    if (node.role === 'manager') return { changed: false };
    await this.#roleChange(node, 'manager', 'promote', write);
    return { changed: true };
  }

  async demote({ node: ref, force }: CheckedParams<'nodes.demote'>, write: Write): Promise<Done> {
    const node = await this.#node(ref);
    if (node.role === 'worker') return { changed: false };
    using _leaving = await this.#options.departure.requireQuorumWithout(node);
    await this.#stepAside(node);
    await this.#options.stepDown(node.id, write.deadline, force);
    await this.#roleChange(node, 'worker', 'demote', write);
    return { changed: true };
  }

  /** A manager is taken out of Raft first, so that what is left is a group that agrees on it. */
  async remove({ node: ref, leaving, force }: CheckedParams<'nodes.remove'>, write: Write): Promise<Done> {
    const { group, sight } = this.#options;
    await group.read();
    const node = group.state.node(ref);
    if (node === undefined) return { changed: false };
    if (nodeRow(sight(), node).status === 'ready' && !leaving && !force) {
      throw new BeltError(
        'refused',
        `${node.name} is still ready, and would keep running tasks outside belt's control`,
        {
          machine: node.name,
          hint: cmd`belt swarm leave ${node.name}`,
        },
      );
    }
    if (group.status().membership.members.some(({ id }) => id === node.id)) {
      using _leaving = await this.#options.departure.requireQuorumWithout(node);
      await this.#stepAside(node);
      await this.#options.stepDown(node.id, write.deadline, force);
      if (node.role === 'manager')
        await group.write(`${write.request}.role`, { type: 'node.role', node: node.id, role: 'worker' }, write.first);
      await this.#options.departure.awaitRemoval(node.id, write.deadline);
    }
    await group.write(write.request, removeNode(group.state, node), write.first);
    return { changed: true };
  }

  /** Writes what `changeOf` makes of the node; null is nothing to do. */
  async #change(ref: string, write: Write, changeOf: (node: NodeRecord) => Change | null): Promise<Done> {
    const { group } = this.#options;
    const change = await decideWrite(group, () => changeOf(this.#known(ref)));
    if (change === null) return { changed: false };
    await group.write(write.request, change, write.first);
    return { changed: true };
  }

  async #node(ref: string): Promise<NodeRecord> {
    await this.#options.group.read();
    return this.#known(ref);
  }

  #known(ref: string): NodeRecord {
    const node = this.#options.group.state.node(ref);
    if (node === undefined)
      throw new BeltError('unknown_machine', `Node ${ref} not found in the cluster`, {
        machine: ref,
        hint: cmd`belt swarm nodes`,
      });
    return node;
  }

  async #roleChange(
    node: NodeRecord,
    role: 'manager' | 'worker',
    kind: string,
    { request, first, actor }: Write,
  ): Promise<void> {
    const { group } = this.#options;
    const detail = detailText({ actor, name: node.name });
    const changes: Change[] = [
      ...changeRole(group.state, node, role),
      { type: 'operation.intend', operation: request, kind, subject: node.id, detail },
    ];
    await group.write(request, { type: 'all', changes }, first);
    this.#options.wake();
  }

  /** Who leads cannot carry out its own removal: it hands over, and the caller's call goes on at the next leader. */
  async #stepAside(node: NodeRecord): Promise<void> {
    const { group } = this.#options;
    if (node.id !== group.id) return;
    await group.transfer(null);
    throw new BeltError('no_quorum', 'Leadership was transferred');
  }
}
