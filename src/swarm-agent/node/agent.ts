/**
 * The agent: one per machine, whatever its role. It owns the identity and the port, and moves between the roles: a
 * machine knows only its operator, a worker holds a session, a manager a Raft member. It needs {@link AgentPorts}.
 */
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { namedFirst } from '../protocol/endpoint.ts';
import { signedByOne } from '../../certs/identity.ts';
import { requireHostPort } from '../../net/addresses.ts';
import { CallerConnections } from './caller-connections.ts';
import { callHandlers, effectiveCaller } from './call-handlers.ts';
import { DataService } from './data-service.ts';
import { refuse } from '../rpc/server.ts';
import { type Handlers, ownCall } from '../rpc/dispatch.ts';
import type { ManagerAddress, Membership } from '../../schemas/shapes.ts';
import type { CallResult, CheckedParams } from '../protocol/calls.ts';
import { EngineAttachment } from '../engine/attachment.ts';
import { beginAnew } from '../recovery/epoch-file.ts';
import { fetchRoots } from '../identity/endorsement.ts';
import { AgentIdentity } from '../identity/identity.ts';
import { Renewer } from '../identity/renewer.ts';
import type { AgentHandle, AgentPorts } from '../recovery/agent-handle.ts';
import type { Manager } from '../control/manager.ts';
import { isVoter } from '../member/running-group.ts';
import { pause } from '../../concurrency/clock.ts';
import { ManagerConnections } from '../rpc/manager-connections.ts';
import { WorkerSession } from '../session/worker.ts';
import { listen, type AgentListener } from '../transport/listener.ts';
import { describeRoleFailure } from './role-failure.ts';
import { ImageService } from './image-service.ts';
import { MetricsService } from './metrics-service.ts';
import { mayBeProtected } from './visible-facts.ts';
import { resumeProxy } from './proxy-calls.ts';

/** The role being played. */
type Playing =
  | { readonly role: 'machine' }
  | { readonly role: 'worker'; readonly session: WorkerSession }
  | { readonly role: 'manager'; readonly manager: Manager };

export class Agent implements AgentHandle {
  readonly ports: AgentPorts;
  readonly identity: AgentIdentity;
  readonly peers: ManagerConnections;
  readonly renewer: Renewer;
  readonly attachment: EngineAttachment;
  readonly startedAt: number;
  readonly #callers: CallerConnections;
  readonly #data: DataService;
  readonly #images = new ImageService(this);
  readonly #stop = new AbortController();
  readonly stopping = this.#stop.signal;
  readonly #metrics = new MetricsService(this, this.#stop.signal);
  #listener: AgentListener | null = null;
  #evictionWatcher: Promise<void> | null = null;
  #playing: Playing = { role: 'machine' };
  /** What keeps a role from being played; shown by `node.health`. */
  #trouble: string | null = null;
  #turn: Promise<unknown> = Promise.resolve();
  /** Managers the operator named, beside those the cluster names: after a rebuild elsewhere. */
  #hints: readonly string[] = [];

  /**
   * Reads the identity, opens the port and takes up the role. Throws `BeltError` where one of the first two fails; a
   * role that cannot be played is a matter of health.
   */
  static async start(ports: AgentPorts): Promise<Agent> {
    const agent = new Agent(ports);
    await agent.#open();
    return agent;
  }

  private constructor(ports: AgentPorts) {
    this.ports = ports;
    const { clock, random, log } = ports;
    this.startedAt = clock.now();
    this.identity = new AgentIdentity(ports.files, () => clock.now());
    this.peers = new ManagerConnections({
      clock,
      credentials: () => this.identity.credentials(),
      identify: this.identity.identify,
      networks: () => this.identity.config.networks,
      moved: (manager) => this.identity.whereIs(manager),
      onUnknownRoot: async (manager) =>
        this.identity.trust(await fetchRoots(manager, this.identity.config.networks, this.identity.roots)),
    });
    this.renewer = new Renewer({
      clock,
      random,
      log,
      identity: this.identity,
      peers: this.peers,
      managers: () => this.managers(),
      sign: (csr) => this.#signNear(csr),
      onRole: () => void this.takeRole(),
    });
    this.attachment = new EngineAttachment({
      engine: ports.engine,
      identity: this.identity,
      clock,
      random,
      log,
      mesh: ports.mesh,
      volumes: () => this.#data.volumeReports(),
      isProtected: () => mayBeProtected(this.manager?.group.state),
      report: (report) => this.#tellLeader('engine.report', report),
      reportMesh: (report) => this.#tellLeader('mesh.report', report),
      refused: (...refusal) => this.#callers.refusals.add(...refusal),
      ...(ports.enginePort === undefined ? {} : { port: ports.enginePort }),
    });
    this.#data = new DataService(this);
    this.#callers = new CallerConnections({
      ports,
      identity: this.identity,
      handlerOf: callHandlers(this, this.#data, this.#metrics, {
        serveImages: (connection, caller) => this.#images.serveRelayed(connection, caller),
        denied: (address, error) => this.#callers.refusals.add(address, error),
      }),
      effective: (caller) => effectiveCaller(this, caller),
    });
    this.identity.onChange((what) => (what === 'revoked' ? this.#revocationsChanged() : this.#trustChanged(what)));
  }

  get manager(): Manager | null {
    return this.#playing.role === 'manager' ? this.#playing.manager : null;
  }
  get session(): WorkerSession | null {
    return this.#playing.role === 'worker' ? this.#playing.session : null;
  }
  get trouble(): string | null {
    return this.#trouble;
  }
  /** The port it listens on. */
  get port(): number {
    return this.#listener?.port ?? 0;
  }

  /** Managers to turn to, those the operator named last first, ourselves left out. */
  managers(): ManagerAddress[] {
    const known = this.identity.managers.filter(({ id }) => id !== this.identity.certificate.name);
    return namedFirst(known, this.#hints, this.identity.config);
  }

  /** Managers the operator names, first from now on; without their ids: another may have a lost one's address. */
  hint(addresses: readonly string[]): ManagerAddress[] {
    this.#hints = addresses;
    return this.managers().flatMap((one, at) => (at < addresses.length ? { ...one, id: '' } : []));
  }

  /** Ends the role, then the port. A leader hands over first. */
  async stop(): Promise<void> {
    this.#stop.abort();
    this.renewer.stop();
    await this.exclusively(() => this.endRole());
    await this.attachment.close();
    this.peers.renew(0);
    await this.#listener?.close();
  }

  /** Runs what changes the role one after another. */
  exclusively<T>(act: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(act);
    this.#turn = result.catch(() => undefined);
    return result;
  }

  /** Plays the role the certificate gives; a role already played goes on. */
  takeRole(): Promise<void> {
    if (this.identity.config.spot !== undefined) this.#evictionWatcher ??= this.#watchEviction();
    return this.exclusively(() => this.playRole());
  }

  async #watchEviction(): Promise<void> {
    const { watchEviction } = await import('./eviction-watcher.ts');
    const { identity, ports } = this;
    await watchEviction(
      {
        clock: ports.clock,
        log: ports.log,
        config: () => identity.config,
        nodeId: () => (identity.role === 'machine' ? null : identity.certificate.name),
        report: (evicted) => this.#tellLeader('member.spot', { evicted }),
      },
      this.#stop.signal,
    );
  }

  /** {@link takeRole} for those who hold the turn already. `leader`: the manager that a worker turns to first. */
  async playRole({ leader }: { readonly leader?: string | undefined } = {}): Promise<void> {
    if (this.#stop.signal.aborted || this.#playing.role === this.identity.role) return;
    await this.endRole();
    try {
      this.#trouble = null;
      if (this.identity.role === 'worker') this.#playWorker(leader);
      if (this.identity.role === 'manager') await this.#playManager();
      if (this.identity.role !== 'machine') this.attachment.follow();
      this.ports.log(`role: ${this.#playing.role}`);
    } catch (error) {
      this.#trouble = describeRoleFailure(error, this.identity.config.machine);
      this.ports.log(`role ${this.identity.role}: ${this.#trouble}`);
      if (isBeltError(error) && error.retryable) this.ports.clock.after(1000, () => void this.takeRole());
    }
  }

  async #open(): Promise<void> {
    const { host, port } = requireHostPort(this.identity.config.listen);
    const { identity } = this;
    this.#listener = await listen({
      host,
      port,
      credentials: identity.credentials(),
      identify: identity.identify,
      handlers: {
        raft: (socket, peer) =>
          this.manager === null ? void socket.destroy() : this.manager.group.accept(socket, peer),
        call: (socket, peer) => this.#callers.admit(socket, peer),
        images: (socket, peer) => this.#images.accept(socket, peer),
        join: (socket) => this.#callers.admitJoiner(socket),
        refused: (address, error) => this.#callers.refusals.add(address, error),
        explain: refuse,
        turnAway: (socket, { message }) =>
          this.manager === null ? void socket.destroy() : this.manager.group.turnAway(socket, message),
      },
    });
    await resumeProxy(this.ports.files);
    await this.attachment.open();
    this.renewer.start();
    this.#data.start(this.#stop.signal);
    this.#images.start(this.#stop.signal);
    await this.takeRole();
  }

  /** Stops playing the current role, and plays none. */
  async endRole(): Promise<void> {
    const playing = this.#playing;
    await this.attachment.unfollow();
    this.#playing = { role: 'machine' };
    if (playing.role === 'worker') await playing.session.stop();
    if (playing.role === 'manager') await playing.manager.stop();
  }

  #playWorker(leader: string | undefined): void {
    // Also after a crash between the two: a worker holds nothing of a manager's.
    this.ports.files.wipeManager();
    const { clock, random, log, engine, version } = this.ports;
    const { identity, peers } = this;
    const session = new WorkerSession({
      clock,
      random,
      peers,
      managers: () => this.managers(),
      leader: this.managers().find(({ id }) => id === leader),
      membership: () => identity.node?.membership ?? null,
      self: () => ({
        address: identity.config.address,
        agentVersion: version,
        engine: engine.kind,
      }),
      onMembership: (membership) => this.learn(membership),
      onMesh: (change) => this.attachment.hearMesh(change),
      onMetrics: () => this.#metrics.report(),
      onState: (line) => log(`session: ${line}`),
    });
    this.#playing = { role: 'worker', session };
  }

  async #playManager(): Promise<void> {
    // Loaded here: workers have no use for it.
    const { ManagerRole } = await import('./manager-role.ts');
    const role = new ManagerRole(this, this.#stop.signal, (why) => (this.#trouble = why));
    const manager = await role.start(this.#listener);
    this.#playing = { role: 'manager', manager };
    role.watch(manager);
  }

  /** Waits until this manager is a voter, or this worker has its session. Rejects with `timeout`. */
  async settled(deadline: number): Promise<void> {
    const { clock } = this.ports;
    while (clock.monotonic() < deadline && !this.#stop.signal.aborted) {
      if (this.session !== null && this.session.current() !== null) return;
      if (this.manager !== null && isVoter(this.manager.group) && this.manager.group.status().leader !== null) return;
      await pause(clock, 25, this.#stop.signal);
    }
    const why = this.#trouble ?? this.session?.problem() ?? 'it has not finished joining';
    throw new BeltError(
      'timeout',
      `${this.identity.config.machine} has its ${this.identity.role} certificate, but ${why}`,
      {
        machine: this.identity.config.machine,
        hint: { commands: [cmd`belt swarm status`], text: 'The agent keeps retrying.' },
      },
    );
  }

  /** {@link settled}, and the engine where it belongs too. */
  async settledWithEngine(deadline: number): Promise<void> {
    await this.settled(deadline);
    await this.attachment.settled(deadline, this.#stop.signal);
  }

  async #tellLeader<N extends 'engine.report' | 'mesh.report' | 'member.spot'>(call: N, report: CheckedParams<N>) {
    const { manager, session, attachment } = this;
    if (session !== null) return session.call(call, report);
    if (manager === null)
      throw new BeltError('unreachable', 'This machine is not currently a swarm node', { retryable: true });
    const deadline = this.ports.clock.monotonic() + 5000;
    const handlers: Handlers<N> = manager.handlers;
    return handlers[call](report, ownCall(call, manager.group.id, attachment.advertise, deadline));
  }

  /**
   * Sets all Raft state aside and starts as an empty member of that epoch, unless it is one already: such a member must
   * not forget what it has promised.
   */
  async enterAnew(epoch: number): Promise<void> {
    await this.exclusively(async () => {
      const group = this.manager?.group;
      if (group !== undefined && group.epoch >= epoch) return;
      const { raft, raftAside } = this.ports.files.paths;
      const keep = group !== undefined && group.status().lastIndex > 0;
      await this.endRole();
      try {
        beginAnew(raft, raftAside, { epoch, keep });
        if (keep) this.ports.log(`raft: saved the state of epoch ${group.epoch} in ${raftAside}`);
      } finally {
        await this.playRole();
      }
    });
  }

  /** News of the cluster. */
  learn(membership: Membership): void {
    this.manager?.group.observeEpoch(membership.epoch);
    this.identity.learn(membership);
    this.renewer.look();
  }

  /** A worker asks on its session; a manager signs, unless it shall be a worker: who sees it leave signs then. */
  async #signNear(csr: string): Promise<CallResult<'member.renew'> | null> {
    const { manager, session } = this;
    if (session !== null) return session.current() && session.call('member.renew', { csr }).catch(() => null);
    if (manager === null || manager.group.newerEpoch !== null) return null;
    const own = manager.membershipOf(manager.group.id);
    // A manager whose log lacks a CA rotation would sign with the previous CA, and stop trusting the new one.
    if (own?.role !== 'manager' || own.generation < (this.identity.node?.membership.generation ?? 0)) return null;
    return manager.enrolment.renew(csr, { role: 'manager', name: manager.group.id });
  }

  /**
   * Key, certificate or roots have changed: new connections use them, old ones are replaced. Roots change for all nodes
   * at once: a session goes on where its manager is still believed, or thousands would shake hands together.
   */
  #trustChanged(what: 'credentials' | 'roots'): void {
    this.#listener?.setCredentials(this.identity.credentials());
    this.attachment.trustChanged();
    this.peers.renew();
    this.manager?.group.renewed();
    if (what === 'credentials') this.session?.renew();
    else this.session?.review((certificate) => signedByOne(certificate, this.identity.roots));
    this.#callers.review();
    this.renewer.look();
  }

  #revocationsChanged(): void {
    this.attachment.trustChanged();
    this.manager?.group.cut(this.identity.revoked);
    this.peers.renew();
    this.#callers.review();
  }
}
