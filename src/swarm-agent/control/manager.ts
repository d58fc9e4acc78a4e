/** An agent in the manager's role: its Raft member, the cluster plane, workers' sessions, what the leader drives. */
import { BeltError, asBeltError, cmd } from '../../errors.ts';
import { AuthorityRotation, type AuthorityRotationOptions } from './authority-rotation.ts';
import { CertificateCalls } from './certificate-calls.ts';
import { ClusterCalls } from './cluster-calls.ts';
import { Departure } from './departure.ts';
import { Enrolment } from './enrolment.ts';
import { PendingCertificates } from './pending-certificates.ts';
import { clusterHandlers, type LeaderCall } from './handlers.ts';
import { onLeader } from './route.ts';
import { ownCall, type CallContext, type Handlers } from '../rpc/dispatch.ts';
import type { CheckedParams } from '../protocol/calls.ts';
import type { LastKnown, Membership, RaftView, TrustedRoots } from '../../schemas/shapes.ts';
import { Memberships } from './memberships.ts';
import { MeshController } from './mesh-controller.ts';
import { logFigures, managerAddresses, nodeRows, type Sight } from './view.ts';
import type { EngineAttachment } from '../engine/attachment.ts';
import { EngineController } from '../engine/controller.ts';
import type { Engine } from '../engine/engine.ts';
import type { RunningGroup } from '../member/running-group.ts';
import type { AgentIdentity } from '../identity/identity.ts';
import { type Clock, within } from '../../concurrency/clock.ts';
import type { Log } from '../ports.ts';
import { Reconciler } from './raft-reconciler.ts';
import { throttleScan } from './throttle-scan.ts';
import type { ManagerConnections } from '../rpc/manager-connections.ts';
import { Sessions } from '../session/sessions.ts';
import { Succession } from './succession.ts';
import type { NodeRecord } from '../store/records.ts';
import { ingressMtuTask } from '../engine/overlay-mtu.ts';
import { EngineUnlocker } from '../engine/unlock.ts';
import type { Sealer } from '../store/sealer.ts';

export interface ManagerOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly identity: AgentIdentity;
  readonly peers: ManagerConnections;
  readonly group: RunningGroup;
  readonly sealer: Sealer;
  readonly lifetimeMs: () => number;
  readonly engine: Engine;
  /** This machine's own engine as others see it. */
  readonly attachment: Pick<EngineAttachment, 'advertise' | 'linkMtu' | 'saveSwarm' | 'sealed'>;
}

/** Milliseconds that changes are gathered. */
const LOOK_MS = 10;

export class Manager {
  readonly enrolment: Enrolment;
  /** What answers the cluster plane. */
  readonly handlers: Handlers<LeaderCall>;
  readonly #options: ManagerOptions;
  readonly #memberships: Memberships;
  readonly #sessions: Sessions;
  readonly #succession: Succession;
  readonly #calls: ClusterCalls;
  readonly #rotation: AuthorityRotation;
  readonly #reconciler: Reconciler;
  /** Apart: Docker without a quorum thinks for half a minute about a question, and managers come back meanwhile. */
  readonly #engineReconciler: Reconciler;
  readonly #engines: EngineController;
  readonly #unlocker: EngineUnlocker;
  readonly #mesh: MeshController;
  readonly #pending: PendingCertificates;
  readonly #stop = new AbortController();
  readonly #recording: Promise<void>;
  #lookDue = false;
  /** Wall time of the last contact with a leader. */
  #asOf: number | null = null;
  #leader: { readonly id: string | null; readonly changes: number } = { id: null, changes: 0 };

  constructor(options: ManagerOptions) {
    const { clock, group, identity, sealer, lifetimeMs, log, engine, attachment } = options;
    this.#options = options;
    this.#memberships = new Memberships({ clock, group, generations: () => this.#generations() });
    const revokedAt = (): number => group.state.tables.revokedAt;
    this.#mesh = new MeshController({ ...options, ready: (id) => this.#ready()(id) });
    this.#sessions = new Sessions({
      clock,
      memberships: this.#memberships,
      revokedAt,
      mesh: this.#mesh,
      raft: () => {
        const { leader, lastIndex, applied } = group.status();
        return { hasLeader: leader !== null, isWriting: lastIndex > applied, nodes: group.state.tables.nodes.size };
      },
    });
    this.#succession = new Succession({ clock, group, sessions: this.#sessions });
    this.#pending = new PendingCertificates(identity.files.paths.pending);
    this.enrolment = new Enrolment({
      clock,
      group,
      sealer,
      memberships: this.#memberships,
      lifetimeMs,
      pending: this.#pending,
      statusOf: (id) => this.#sight().alive(id),
    });
    const wake = (): void => [this.#reconciler, this.#engineReconciler].forEach((one) => one.wake());
    this.#engines = new EngineController({
      group,
      engine,
      clock,
      log,
      advertise: () => attachment.advertise,
      sealer: () => sealer,
      ready: () => this.#ready(),
      mayJoin: (id) => this.#mesh.isMeshReady(id),
      sealed: () => attachment.sealed(),
      saveSwarm: () => attachment.saveSwarm(),
    });
    this.#unlocker = new EngineUnlocker({ group, sealer, engine, clock, log });
    this.#calls = new ClusterCalls({
      group,
      sight: () => this.#sight(),
      now: () => clock.now(),
      wake,
      departure: new Departure({
        clock,
        signal: this.#stop.signal,
        view: () => this.#sight(),
        wake: () => this.#reconciler.wake(),
      }),
      stepDown: (id, deadline, force) => this.#engines.stepDown(id, { force, signal: this.#until(deadline) }),
      sendAway: (id) => this.#engines.sendAway(id),
      engines: () => ({
        warnings: this.#engines.warnings(),
        rebuilding: this.#engines.rebuilding,
        diagnosis: this.#engines.diagnosis,
      }),
      dockerNodes: () => this.#engines.list.nodes,
    });
    const rotating = { onBatchChange: () => this.#sessions.changed(), nodeProgress: () => this.#following() };
    this.#rotation = new AuthorityRotation({ clock, group, sealer, wake, ...rotating });
    const looks = { clock, group, log };
    const further = throttleScan(clock, () => this.#rotation.step());
    this.#reconciler = new Reconciler({ ...looks, steps: true, also: [further] });
    this.#engineReconciler = new Reconciler({
      ...looks,
      steps: false,
      also: [(signal) => this.#engines.work(signal), ingressMtuTask(options)],
      isPromoting: () => this.#engines.pace.isPromoting,
    });
    this.handlers = this.#table();
    this.#recording = this.#record();
    this.changed();
  }

  #until(deadline: number): AbortSignal {
    return within(Math.max(1, Math.floor(deadline - this.#options.clock.monotonic())), this.#stop.signal);
  }

  get group(): RunningGroup {
    return this.#options.group;
  }

  #table(): Handlers<LeaderCall> {
    const { clock, peers, group, sealer } = this.#options;
    const { enrolment } = this;
    return clusterHandlers({
      onLeader: onLeader({ clock, peers, group, signal: this.#stop.signal }),
      calls: this.#calls,
      certificates: new CertificateCalls({ clock, group, sealer, enrolment }),
      rotation: this.#rotation,
      enrolment,
      clock,
      engines: this.#engines,
      unlocker: this.#unlocker,
      mesh: this.#mesh,
      wakeEngines: () => this.#engineReconciler.wake(),
      session: (params, context) =>
        this.#sessions.admit(context.caller.name).then(() => this.#session(params, context)),
    });
  }

  /** Raft's role, leader, membership or state have changed: looked at soon, once for many writes. */
  changed(): void {
    if (this.#lookDue || this.#stop.signal.aborted) return;
    this.#lookDue = true;
    this.#options.clock.after(LOOK_MS, () => {
      this.#lookDue = false;
      if (!this.#stop.signal.aborted) this.#look();
    });
  }

  #look(): void {
    const { clock, identity } = this.#options;
    const status = this.group.status();
    const leading = this.#succession.checkLeadership();
    if (status.leader !== null) this.#asOf = clock.now();
    if (status.leader !== null && status.leader !== this.#leader.id)
      this.#leader = { id: status.leader, changes: this.#leader.changes + Number(this.#leader.id !== null) };
    const own = this.membershipOf(identity.certificate.name, identity.revokedUpTo(this.group.epoch));
    if (own !== null && own.roots !== '') {
      identity.learn(own);
      if (own.revoked.upTo < this.group.state.tables.revokedAt) this.changed();
    }
    this.#sessions.changed();
    if (leading) for (const one of [this.#reconciler, this.#engineReconciler]) one.wake();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all([this.#reconciler.stop(), this.#engineReconciler.stop(), this.#unlocker.stop()]);
    await this.#succession.leave();
    await this.group.stop();
    await this.#recording;
  }

  trustedRoots(): TrustedRoots {
    return this.#rotation.trustedRoots();
  }

  /** `after`: with what was revoked after that revision; without it the node's session tells. */
  membershipOf(id: string, after?: number): Membership | null {
    return this.#memberships.now().of(id, after);
  }

  view(): RaftView {
    const { group } = this;
    const sight = this.#sight();
    const status = sight.raft;
    const self = status.membership.members.find(({ id }) => id === group.id);
    const { nodes } = group.state.tables;
    return {
      state:
        status.role === 'leader'
          ? 'leader'
          : status.role === 'failed'
            ? 'stopped'
            : self?.voter !== true
              ? 'learner'
              : status.role === 'follower'
                ? 'follower'
                : 'candidate',
      ...logFigures(sight),
      term: status.term,
      leader: status.leader,
      lastTerm: status.lastTerm,
      members: status.membership.members.map(({ id, address, voter }) => ({
        id,
        address,
        voter,
        name: nodes.get(id)?.name ?? id,
        datacenter: nodes.get(id)?.datacenter ?? '',
      })),
    };
  }

  lastKnown(): LastKnown {
    return {
      asOf: this.#asOf === null ? null : new Date(this.#asOf).toISOString(),
      nodes: nodeRows(this.#sight()),
      managers: managerAddresses(this.group.state, this.group.status()),
    };
  }

  /** Managers follow a rotation at once; workers when the leader says so, a few at a time. */
  #generations(): (node: NodeRecord) => number {
    const { generation = 1, phase = 'steady' } = this.group.state.tables.authority ?? {};
    const isGuiding = phase === 'reissuing' && this.group.status().role === 'leader';
    return ({ id, role }) => (role === 'manager' || !isGuiding ? generation : this.#rotation.generationFor(id));
  }

  /** Workers confirm by their sessions, managers by what is in their log. */
  #following(): ReturnType<AuthorityRotationOptions['nodeProgress']> {
    const { raft, self, alive } = this.#sight();
    return (id) => {
      if (id === self) return { reachable: true, version: raft.applied, serial: null };
      const peer = raft.peers.find((known) => known.id === id);
      if (peer !== undefined)
        return { reachable: (peer.lastContactMs ?? Infinity) < 3000, version: peer.match, serial: null };
      const sessions = this.#sessions;
      const reachable = alive(id) === 'ready' && !sessions.isDeaf(id);
      return { reachable, version: sessions.versionOf(id), serial: sessions.serialOf(id) };
    };
  }

  #ready(): (id: string) => boolean {
    const follows = this.#following();
    return (id) => follows(id).reachable;
  }

  /** Asks a worker to report its metrics. False if it has no session with this manager. */
  askForMetrics(id: string): boolean {
    return this.#sessions.askForMetrics(id);
  }

  /** The number of leader changes that this manager has seen since it started. */
  get leaderChanges(): number {
    return this.#leader.changes;
  }

  get sessionCount(): number {
    return this.#sessions.count;
  }

  #sight(): Sight {
    const { group } = this;
    const now = this.#options.clock.monotonic();
    const raft = group.status();
    return {
      self: group.id,
      state: group.state,
      raft,
      epoch: group.epoch,
      disk: group.disk(),
      alive: (id) => (raft.role === 'leader' ? this.#sessions.liveness.status(id, now) : 'unknown'),
      silentMs: (id) => (raft.role === 'leader' ? this.#sessions.liveness.silentMs(id, now) : null),
    };
  }

  /** Only the leader keeps sessions: elsewhere the worker is told where that is. */
  #session(
    told: CheckedParams<'member.session'>,
    context: CallContext,
  ): { leader: ReturnType<typeof managerAddresses>[number] | null } {
    if (context.passedOnBy !== undefined)
      throw new BeltError('bad_request', 'A session must be opened directly and cannot be forwarded');
    const status = this.group.status();
    const leader = managerAddresses(this.group.state, status).find(({ id }) => id === status.leader) ?? null;
    if (status.role !== 'leader') {
      if (leader === null)
        throw new BeltError('no_quorum', 'The managers currently have no leader', { retryable: true });
      return { leader };
    }
    const node = this.group.state.tables.nodes.get(context.caller.name);
    if (node === undefined)
      throw new BeltError('certificate', `Node ${context.caller.name} is no longer a member of this cluster`, {
        hint: cmd`belt swarm join`,
      });
    this.#sessions.open(context, {
      revokedUpTo: told.epoch === this.group.epoch ? told.revokedUpTo : 0,
    });
    void this.enrolment
      .forgetManagerCertificates(node.id)
      .catch((error: unknown) =>
        this.#options.log(`failed to revoke old certificates of ${node.name}: ${asBeltError(error).message}`),
      );
    return { leader };
  }

  /** Writes down, one after another, what this manager has signed. */
  #record(): Promise<void> {
    const { clock, identity, log } = this.#options;
    const write = (certificate: string): Promise<unknown> => {
      const context = ownCall('member.issued', identity.certificate.name, null, clock.monotonic() + 10_000);
      return this.handlers['member.issued']({ certificate }, context);
    };
    return this.#pending.writeDown(write, { clock, log, signal: this.#stop.signal });
  }
}
