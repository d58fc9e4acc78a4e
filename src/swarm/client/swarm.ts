/**
 * A cluster's agents as the operator reaches them: one client, the managers in force, and the two planes as two kinds
 * of call.
 */
import { randomBytes, type X509Certificate } from 'node:crypto';

import { usesOwnServers } from '../../machines/driver-traits.ts';
import { hostOf, joinHostPort } from '../../net/addresses.ts';
import { agentPortOf } from '../../net/ports.ts';
import { operatorAddress, ownAddress } from '../../planning/network/reach.ts';
import { factsOf, keyDigest } from '../../certs/identity.ts';
import { BeltError, isBeltError, type ErrorCode, cmd } from '../../errors.ts';
import type { Command } from '../../hint.ts';
import { compareNames } from '../../range/compare-names.ts';
import type { Peerings } from '../../planning/network/place.ts';
import type { Machine } from '../../machines/machine.ts';
import type { CallParams, CallResult } from '../../swarm-agent/protocol/calls.ts';
import {
  CALL_MS,
  createAgentClient,
  type AgentCallOptions,
  type AgentClient,
  type AgentClientOptions,
  type AgentEndpoint,
  type ClusterCall,
  type NodeCall,
  type OperatorCredentials,
} from './agent-client.ts';
import type { AgentCache, KnownManager } from './agent-cache.ts';
import type { AgentCheck, UncheckedSwarm } from './agent-check.ts';
import { Tunnels } from './tunnels.ts';
import {
  callEngine,
  type EngineCaller,
  engineOf,
  openAgentPort,
  type EngineRequest,
  relayToEngine,
} from './engine-call.ts';
import { ObservationFeed } from './observation-feed.ts';
import type { Observation, RelayRequest, RelayResponse } from './relay-client.ts';
import type { ReadStep } from '../../swarm-agent/protocol/relay-calls.ts';
import { addressesFor } from './member-paths.ts';
import {
  type Answer,
  hasQuorum,
  isElecting,
  isLost,
  lostSwarm,
  noSwarm,
  notAgreed,
  quorumError,
  type Survey,
} from '../../planning/swarm/survey.ts';
import { requireValidParams } from './call-compatibility.ts';
import { responseTimes } from './response-times.ts';
import { type HealthOptions, Surveyor, type SurveyorOptions } from './surveyor.ts';
import type { TLSSocket } from 'node:tls';
import { IMAGE_PROTOCOL } from '../../swarm-agent/protocol/images.ts';
import type { AgentPort, EnginePort } from './ports.ts';
import { pausePoll } from '../../concurrency/poll.ts';
import { withCheckedNetworks } from './network-answers.ts';
import { askEngines, type ElectionWatch } from './engine-rule.ts';

export interface SwarmOptions extends SurveyorOptions {
  readonly credentials: OperatorCredentials;
  /** The machines of the cluster by name, as the inventory has them. */
  readonly machines: Map<string, Machine>;
  /** Networks that meet by private addresses. */
  readonly peerings: Peerings;
  /** Whether `machines` may lack a machine that exists, so that a missing record does not prove a removal. */
  readonly mayLackMachines?: boolean | undefined;
  readonly route?: AgentClientOptions['route'];
  readonly unreached?: AgentClientOptions['unreached'];
  readonly agents?: AgentPort | undefined;
  readonly engines?: EnginePort | undefined;
  /** Without it, requests to Docker wait for no leader. */
  readonly election?: ElectionWatch | undefined;
  /** Without it, agents of any version are used. */
  readonly agentCheck?: AgentCheck | undefined;
}

/** The timeout for the first attempt at a TCP connection, ms. */
const CONNECT_MS = 1500;
/** How long a call waits for an election, and the pause between its attempts, ms. On slow disks, one term takes 8 s. */
const ELECTION = { forMs: 30_000, pauseMs: 250 } as const;
/** Calls that carry a secret to the managers: a quorum of those that were known must say who these are. */
const SECRET_CALLS: ReadonlySet<ClusterCall> = new Set(['ca.rotate']);
/** Calls that say nothing which a machine that has left must not know. */
type FormerCall = 'node.leave' | 'node.health' | 'node.data';
/** Failures that say that a repeat was not carried out. */
const UNDONE: ReadonlySet<ErrorCode> = new Set(['no_quorum', 'unreachable', 'timeout']);

const newRequestId = (): string => randomBytes(16).toString('hex');

export class Swarm {
  readonly #options: SwarmOptions;
  readonly #client: AgentClient;
  readonly #engines: EnginePort;
  readonly #surveyor: Surveyor;
  /** Ids of nodes by machine, as the cluster listed them during this command. */
  readonly #nodeIds = new Map<string, string>();
  readonly detours = new Tunnels();

  constructor(options: SwarmOptions) {
    this.#options = options;
    const { cache, credentials } = options;
    this.#engines = options.engines ?? { call: callEngine, connect: openAgentPort };
    const createClient = options.agents?.createClient ?? createAgentClient;
    this.#client = createClient(credentials, {
      route: async (agent) => this.detours.addressTo(agent.machine) ?? options.route?.(agent) ?? agent.address,
      connectTimeoutMs: CONNECT_MS,
      link: options.link,
      unreached: options.unreached,
      hasOwnRoute: (agent) => this.detours.addressTo(agent.machine) !== undefined,
      identify: (x509: X509Certificate) => ({ ...factsOf(x509), der: x509.raw }),
      isRevoked: (serial) => cache.isRevoked(serial),
      // No manager tells a machine that is no node: each operator who comes does. One that cannot hear is no failure.
      onBareMachine: async (connection) => {
        const { revokedWord } = cache;
        if (revokedWord === null) return;
        await connection.call('node.revoked', revokedWord, { timeoutMs: CONNECT_MS }).catch(() => undefined);
      },
    });
    this.#surveyor = new Surveyor(options, this.#client, (name) => this.endpoint(name));
  }

  /** Machines that were made, or moved, since the inventory was read. */
  meet(machines: readonly Machine[]): void {
    for (const machine of machines) this.#options.machines.set(machine.name, machine);
    this.#surveyor.moved.clear();
    this.renewSurvey();
  }

  /** For a command that only reads, and may outlive the managers that this directory has recorded. */
  followManagers(): void {
    this.#surveyor.followsManagers = true;
  }

  /** With {@link followManagers}, reaches workers where the managers list them. Own hosts keep their recorded address. */
  followWorkers(nodes: Readonly<CallResult<'cluster.nodes'>['nodes']>): void {
    const { moved, followsManagers } = this.#surveyor;
    for (const { name, role, address } of followsManagers ? nodes : []) {
      const machine = this.machine(name);
      if (role !== 'worker' || usesOwnServers(machine?.driver)) continue;
      if (machine !== undefined && hostOf(address) === operatorAddress(machine)) moved.delete(name);
      else moved.set(name, address);
    }
  }

  /** As the inventory has it. */
  machine(name: string): Machine | undefined {
    return this.#options.machines.get(name);
  }

  /** Of a machine that the inventory has. */
  readonly driverOf = (name: string): string | undefined => this.machine(name)?.driver;

  /** The command that replaces a lost swarm, or null if no machine is left to run one. */
  get resetCommand(): Command | null {
    const [name] = [...this.#options.machines.keys()].toSorted(compareNames);
    return name === undefined ? null : cmd`belt swarm init --reset ${name}`;
  }

  /** Whether a manager's machine is on the record, and no other that has its name since. */
  readonly isThere = ({ name, id }: Pick<KnownManager, 'name' | 'id'>): boolean =>
    (this.machine(name) !== undefined || this.#options.mayLackMachines === true) && !this.cache.isDestroyed(id);

  /** Agents' addresses as the machine of a name dials them. */
  addressesFor(addresses: readonly string[]): (name: string) => string[] {
    return addressesFor(addresses, this.#options.machines, this.#options.peerings);
  }

  /** The address that a machine's engine advertises; null where the inventory lacks the machine or its address. */
  nodeAddress(name: string): string | null {
    const machine = this.#options.machines.get(name);
    return machine === undefined ? null : ownAddress(machine);
  }

  /** Of all machines that the inventory has. */
  privateAddresses(): string[] {
    return [...this.#options.machines.values()].flatMap(({ privateIpv4 }) => privateIpv4 ?? []);
  }

  get cache(): AgentCache {
    return this.#options.cache;
  }

  close(): void {
    this.#client.close();
    this.detours.close();
  }

  /** Where a machine's agent is. Throws `unknown_machine`, `unreachable`. */
  endpoint(name: string): AgentEndpoint {
    const moved = this.#surveyor.moved.get(name);
    if (moved !== undefined) return { machine: name, address: moved };
    const machine = this.#options.machines.get(name);
    const manager = this.cache.managers.find((known) => known.name === name);
    if (machine === undefined && manager === undefined)
      throw new BeltError('unknown_machine', `Machine ${name} not found`, { machine: name, hint: cmd`belt ls` });
    const host = machine === undefined ? null : operatorAddress(machine);
    if (host === null && manager === undefined)
      throw new BeltError('unreachable', `${name} has no IP address yet`, { machine: name, hint: cmd`belt ls` });
    const address =
      host === null ? (manager as KnownManager).address : joinHostPort(host, agentPortOf(machine as Machine));
    return { machine: name, address, pinnedKey: this.cache.keyOf(name), nodeId: this.#nodeIds.get(name) };
  }

  /** Asks one machine's agent. */
  node<N extends NodeCall>(
    name: string,
    call: N,
    params: CallParams<N>,
    options: AgentCallOptions = {},
  ): Promise<CallResult<N>> {
    const agent = this.endpoint(name);
    const timeoutMs = responseTimes.timeoutFor([agent], options.timeoutMs ?? CALL_MS);
    return this.#client.call(agent, call, params, { signal: this.#options.signal, ...options, timeoutMs });
  }

  /** Starts connecting to these agents, so that the handshakes overlap other work. Never fails. */
  connectAhead(names: readonly string[]): void {
    for (const name of names) {
      const machine = this.machine(name);
      if (machine !== undefined && operatorAddress(machine) !== null) this.#client.connect?.(this.endpoint(name));
    }
  }

  /** The certificate that a machine's agent showed on its last connection. */
  shownBy(name: string): X509Certificate | undefined {
    return this.#client.certificateOf(this.endpoint(name));
  }

  /** Tells a machine to forget the swarm. `certify`: another certificate for the one shown, where its key is pinned. */
  async forget(
    name: string,
    { ifLeaderLost, ...options }: AgentCallOptions & { readonly ifLeaderLost?: boolean } = {},
    certify?: (shown: X509Certificate) => string | undefined,
  ): Promise<{ changed: boolean }> {
    // Whatever is asked shows who answers.
    if (certify !== undefined) await this.former(name, 'node.health', {}, options);
    const shown = this.shownBy(name);
    const certificate = shown && keyDigest(shown) === this.cache.keyOf(name) ? certify?.(shown) : undefined;
    const said = await this.former(name, 'node.leave', { certificate, ifLeaderLost }, options);
    this.#nodeIds.delete(name);
    return said;
  }

  /** Asks a machine that may have left, with a revoked certificate. */
  former<N extends FormerCall>(name: string, call: N, params: CallParams<N>, options: AgentCallOptions = {}) {
    const endpoint = { ...this.endpoint(name), nodeId: undefined, mayBeRevoked: true };
    return this.#client.call(endpoint, call, params, { signal: this.#options.signal, ...options });
  }

  /**
   * Asks the cluster: the leader first, then other managers. Rejects with `no_quorum` before anything is sent where too
   * few answer; a write whose answer was lost is repeated once under the same id before it is `outcome_unknown`.
   * Waits for an election while a quorum answers.
   */
  async cluster<N extends ClusterCall>(
    call: N,
    params: CallParams<N>,
    options: AgentCallOptions = {},
  ): Promise<CallResult<N>> {
    const request = options.request ?? newRequestId();
    const signal = options.signal ?? this.#options.signal;
    let survey = await this.#requireQuorum(call);
    const deadline = performance.now() + (options.timeoutMs ?? ELECTION.forMs);

    for (let isFirst = true; ; isFirst = false) {
      try {
        await this.#options.agentCheck?.checkCluster(this.#unchecked(), survey);
        return await this.#askManagers(survey, call, params, { ...options, request });
      } catch (error) {
        if (!isBeltError(error, 'no_quorum') || performance.now() >= deadline) throw error;
        // Nothing was changed. A new survey tells a lost quorum from an election or a connection that failed once.
        // Managers that answer belt may not reach each other, as with expired certificates. Only they know that.
        const expectsLeader = isElecting(survey) && error.retryAfterMs !== undefined;
        if (!isFirst && !expectsLeader) throw error;
        await pausePoll(ELECTION.pauseMs, signal);
        survey = await this.#requireQuorum(call);
      }
    }
  }

  async #requireQuorum(call: ClusterCall): Promise<Survey> {
    const survey = await (SECRET_CALLS.has(call) ? this.census() : this.survey());
    if (survey.voters.length === 0) throw noSwarm();
    if (isLost(survey, this.isThere)) throw lostSwarm(survey, this.resetCommand);
    if (!hasQuorum(survey)) throw quorumError(survey, this);
    if (SECRET_CALLS.has(call) && !survey.agreed) throw notAgreed(survey);
    return survey;
  }

  /** Runs the command's {@link AgentCheck}, if the managers can list the nodes. */
  async checkAgents(): Promise<void> {
    const { agentCheck } = this.#options;
    if (agentCheck === undefined) return;
    const survey = await this.survey();
    if (!hasQuorum(survey)) return;

    await agentCheck.checkCluster(this.#unchecked(), survey).catch((error: unknown) => {
      // Docker can answer while the agents have no leader. The next call checks again.
      if (!isBeltError(error, 'no_quorum')) throw error;
    });
  }

  #unchecked(): UncheckedSwarm {
    return {
      cluster: async (call, params) =>
        this.#askManagers(await this.survey(), call, params, { request: newRequestId() }),
      node: (name, call, params, options) => this.node(name, call, params, options),
      signal: this.#options.signal,
    };
  }

  async #askManagers<N extends ClusterCall>(
    survey: Survey,
    call: N,
    params: CallParams<N>,
    options: AgentCallOptions,
  ): Promise<CallResult<N>> {
    const managers = this.#surveyor.managersOf(survey);
    const timeoutMs = responseTimes.timeoutFor(managers, options.timeoutMs ?? CALL_MS);
    const began = performance.now();
    const attempt = (ageMs?: number): Promise<CallResult<N>> =>
      this.#client.cluster(managers, call, params, { signal: this.#options.signal, ageMs, ...options, timeoutMs });
    try {
      const answer = await attempt();
      if (call === 'cluster.nodes') this.#learnNodes(answer as CallResult<'cluster.nodes'>);
      return answer;
    } catch (error) {
      this.forgetSurvey();
      await requireValidParams(error, call, params);
      if (!isBeltError(error, 'outcome_unknown') || !error.retryable || this.#options.signal.aborted) throw error;
      return await attempt(Math.ceil(performance.now() - began)).catch((again: unknown) => {
        // That nothing was done the second time says nothing of the first.
        throw isBeltError(again) && UNDONE.has(again.code) ? error : again;
      });
    }
  }

  /**
   * Asks Docker's API on the managers, the agents' leader first, by the rule of engine-rule.ts. Rejects with `engine`
   * if Docker refuses, or if none of the engines answers as a manager of Docker's swarm.
   */
  async engine(request: EngineRequest, signal = this.#options.signal): Promise<unknown> {
    const survey = await this.survey();
    if (survey.voters.length === 0) throw noSwarm();
    const managers = this.#surveyor.managersOf(survey);
    if (managers.length === 0) throw quorumError(survey, this);
    await this.checkAgents();

    const engines = managers.map((manager) => withCheckedNetworks((one) => this.#sendToEngine(manager, one, signal)));
    // Docker has the same managers as belt, so it cannot elect a leader without belt's quorum.
    const election = hasQuorum(survey) && !request.isProbe ? (this.#options.election ?? null) : null;
    return askEngines(request, { engines, election, signal });
  }

  /** Asks Docker's API on one machine (its {@link endpoint}), for what only its own engine knows. */
  engineOn(agent: AgentEndpoint, request: EngineRequest, signal = this.#options.signal): Promise<unknown> {
    const election = request.isProbe ? null : (this.#options.election ?? null);
    return askEngines(request, { engines: [(one) => this.#sendToEngine(agent, one, signal)], election, signal });
  }

  async #sendToEngine(agent: AgentEndpoint, request: EngineRequest, signal: AbortSignal): Promise<unknown> {
    const { relay } = this.#client;
    const answer = relay && (await relayToEngine(relay, agent, request, signal));
    return answer ? answer.value : this.#engines.call(engineOf(agent), request, this.#caller(signal));
  }

  /** Sends a small request over the open connection to a manager. Null if the caller has to {@link connect}. */
  async relay(name: string, request: RelayRequest, signal = this.#options.signal): Promise<RelayResponse | null> {
    return (await this.#client.relay?.request(this.endpoint(name), request, signal)) ?? null;
  }

  /** Has the first manager run the steps. Null if it does not. Use it through `read-together.ts`. */
  async observe(steps: readonly ReadStep[]): Promise<Observation | null> {
    const { relay } = this.#client;
    const manager = relay && (await this.#firstManager());
    return manager ? relay.observe(manager, steps, this.#options.signal) : null;
  }

  /** Like {@link observe}, but the manager repeats the steps and sends each result. */
  watch(steps: readonly ReadStep[]): ObservationFeed {
    return new ObservationFeed(async (receive, signal) => {
      this.#options.link?.reads.end();
      const { relay } = this.#client;
      const manager = relay && (await this.#firstManager());
      if (manager) await relay.watch(manager, steps, receive, signal);
    });
  }

  async #firstManager(): Promise<AgentEndpoint | undefined> {
    await this.checkAgents();
    const survey = await this.survey();
    return hasQuorum(survey) ? this.#surveyor.managersOf(survey)[0] : undefined;
  }

  /** Opens an authenticated connection to a machine's Docker API or image store. The caller closes it. */
  connect(name: string, to: 'engine' | 'images', signal = this.#options.signal): Promise<TLSSocket> {
    this.#options.link?.reads.end();
    const agent = this.endpoint(name);
    if (to === 'engine') return this.#engines.connect(engineOf(agent), this.#caller(signal), signal);
    const route = async (): Promise<string> =>
      this.detours.addressTo(name) ?? this.#options.route?.(agent) ?? agent.address;
    return this.#engines.connect(agent, { ...this.#caller(signal), route }, signal, IMAGE_PROTOCOL);
  }

  #caller(signal: AbortSignal): EngineCaller {
    const { credentials, cache, route } = this.#options;
    return { credentials, signal, route, identify: factsOf, isRevoked: (one: string) => cache.isRevoked(one) };
  }

  /** How the managers are, as soon as that is enough to work with: some that answer late may be missing. */
  survey(): Promise<Survey> {
    return this.#surveyor.survey();
  }

  /** How the managers are when each has answered or had its time: what may be taken away is judged by this. */
  census(): Promise<Survey> {
    return this.#surveyor.surveyAll();
  }

  /** A new {@link census} for a command that polls. Unlike {@link forgetSurvey}, it reuses connections to workers. */
  recount(): Promise<Survey> {
    return this.#surveyor.resurvey();
  }

  /** After something that changes who manages or leads. */
  forgetSurvey(): void {
    this.#surveyor.forget();
  }

  /** Has the next call survey the managers again. Their connections are kept, so none may have stopped or left. */
  renewSurvey(): void {
    this.#surveyor.forget({ keepsLink: true });
  }

  /** After something that revokes certificates: whose are, is heard of at once. */
  learnRevoked(): Promise<unknown> {
    return this.#surveyor.refreshRevocations();
  }

  /**
   * {@link learnRevoked}, and every machine that is no node hears of it, as far as it answers: no manager tells those.
   * Where our own certificate is what was revoked, others do it. Resolves with the machines that could not be told,
   * or null if the managers did not answer.
   */
  async tellRevoked(): Promise<string[] | null> {
    let told: ReadonlySet<string>;
    try {
      await this.learnRevoked();
      told = new Set((await this.cluster('cluster.nodes', {})).nodes.map(({ name }) => name));
    } catch (error) {
      if (isBeltError(error) && error.code !== 'interrupted') return error.retryable ? null : [];
      throw error;
    }
    const bare = this.cache.bootstrapped.filter((name) => !told.has(name) && this.#options.machines.has(name));
    return (await this.healths(bare)).flatMap(({ machine, health }) => (health === null ? [machine] : []));
  }

  /** The health of machines, null for those that do not answer; many at once. */
  async healths(names: readonly string[], timeoutMs?: number, options?: HealthOptions): Promise<Answer[]> {
    const answers = await this.#surveyor.healths(names, timeoutMs, options);
    await this.#options.agentCheck?.checkAnswers(this.#unchecked(), answers);
    return answers;
  }

  /** The first of the two attempts that {@link healths} makes. */
  askOnce(name: string, timeoutMs: number): Promise<Answer> {
    return this.#surveyor.askOnce(name, timeoutMs);
  }

  /** See {@link Surveyor.askAgain}. */
  askAgain(answer: Answer): Promise<Answer> {
    return this.#surveyor.askAgain(answer);
  }

  /** See {@link Surveyor.giveUp}. */
  giveUpManagers(names: readonly string[]): void {
    this.#surveyor.giveUp(names);
  }

  #learnNodes({ nodes }: CallResult<'cluster.nodes'>): void {
    this.#nodeIds.clear();
    for (const { name, id } of nodes) this.#nodeIds.set(name, id);
    this.followWorkers(nodes);
  }

  /** Whether the machines have formed a swarm, as far as an agent answers or belt remembers. */
  async formed(): Promise<boolean> {
    return (await this.survey()).voters.length > 0;
  }

  /**
   * Has the operator's own certificate written down in the cluster, so that another operator can revoke it by name. A
   * repeat changes nothing.
   */
  async recordOwn(): Promise<void> {
    await this.cluster('certs.record', { certificate: this.#options.credentials.cert });
  }
}
