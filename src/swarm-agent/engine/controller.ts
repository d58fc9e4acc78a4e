/**
 * The leader's half of the engine's work: it answers the nodes' reports, keeps the swarm's tokens in the cluster plane,
 * and closes the differences that `reconcile.ts` finds. Everything it needs to know is in the state or in Docker's own
 * list, so a leader that died in between is simply continued by the next.
 */
import { randomBytes } from 'node:crypto';
import { chunk } from 'es-toolkit/array';

import { BeltError } from '../../errors.ts';
import type { RaftGroup } from '../member/group.ts';
import { within } from '../../concurrency/clock.ts';
import type { Change } from '../store/commands.ts';
import type { NodeRecord } from '../store/records.ts';
import type { Sealer } from '../store/sealer.ts';
import { adoption, firstSight } from './adoption.ts';
import { unreadableSwarmAdvice } from './advice.ts';
import { assign, chooseFounder, type Situation } from './assign.ts';
import type { Assignment, EngineReport } from '../protocol/engine-report.ts';
import { lockWarnings, SEALED } from './autolock.ts';
import { changeDockerNodes } from './change-nodes.ts';
import { EngineClaims } from './claims.ts';
import { stepAsideIfMistakenFor, transferLeadership } from './transfer-leadership.ts';
import { type ReportOrigin, JoinQueue } from './join-queue.ts';
import { EngineList } from './list.ts';
import { DOCKER_DECIDES_MS } from './quorum-watch.ts';
import { type EngineAction, type BeltNode, decide, pendingPromotions } from './reconcile.ts';
import { type OwnEngine, Reform } from './reform.ts';
import { AGREED_SETTING, agreeOn, allAgreed, hasEngine } from '../store/engine-settings.ts';
import { remember } from '../store/remember.ts';
import { SwarmRecorder, isAdopted } from './swarm-record.ts';
import { type AgentProblem, agentProblem } from '../../schemas/agent-problem.ts';
import { isSwarmHealthy } from './swarm-health.ts';
import { ReconcilePace } from './reconcile-pace.ts';
import { diagnoseEngines, mustRejoin } from '../../planning/engines/diagnose.ts';
import type { EngineDiagnosis, ObservedEngines } from '../../planning/engines/findings.ts';
import { mayDemote } from '../../planning/engines/members.ts';
import { factsOf, reportedNodes } from './reported-nodes.ts';
import { forgetWithheld, updateWithheld, withoutWithheld } from './withheld-labels.ts';

export interface EngineControllerOptions extends OwnEngine {
  readonly group: RaftGroup;
  readonly sealer: () => Sealer;
  /** As of now, of each node: whether its agent answers. */
  readonly ready: () => (id: string) => boolean;
  /** Whether the others reach a node at the address that its engine will advertise. */
  readonly mayJoin: (id: string) => boolean;
}

const CALL_MS = 10_000;
/** How long a founder may be silent until another is chosen, ms. */
const FOUNDER_MS = 10_000;
/** Agreements in one write. */
const BATCH = 256;
/** The longest pause between two reads of Docker's list. `rebuildingMs` applies while no quorum is known. */
const LOOK = { mostMs: 10_000, rebuildingMs: 1_000 } as const;
/** How often a demotion is looked for in the list, and how long after it belt's record may take to follow, ms. */
const POLL_MS = 300;
const FOLLOW_MS = 10_000;
/** Docker elects within 20 s; what lasts longer is nothing that passes by itself. */
const ADVICE_MS = 60_000;
/** How long a look at Docker's list counts as evidence of the swarm's health, ms. */
const HEALTH_VALID_MS = 120_000;

const WAIT = { act: 'none', settled: false } as const;
const freshId = (): string => randomBytes(16).toString('hex');

export class EngineController {
  readonly #options: EngineControllerOptions;
  readonly #reports = new Map<string, EngineReport>();
  /** When each report arrived, monotonic ms. */
  readonly #receivedAt = new WeakMap<EngineReport, number>();
  readonly list: EngineList;
  readonly #record: SwarmRecorder;
  readonly #reform: Reform;
  readonly #claims: EngineClaims;
  /** Until when each node that steps down is left alone, monotonic ms. */
  readonly #steppingDown = new Map<string, number>();
  readonly #joins: JoinQueue;
  #warnings: readonly AgentProblem[] = [];
  readonly pace: ReconcilePace;
  /** Since when Docker's list could not be seen, monotonic ms. */
  #unseenSince: number | null = null;
  /** Until when this leader waits to hear from a founder that another chose, monotonic ms. */
  #founderDue: number | null = null;
  /** When the last look at Docker's list found a healthy swarm, monotonic ms. Null if it did not. */
  #healthyAt: number | null = null;
  #diagnosis: EngineDiagnosis | null = null;

  constructor(options: EngineControllerOptions) {
    this.#options = options;
    const { group, engine, clock } = options;
    this.list = new EngineList(engine, clock);
    this.pace = new ReconcilePace(clock);
    this.#joins = new JoinQueue(options);
    this.#record = new SwarmRecorder(group, options.sealer);
    this.#claims = new EngineClaims({ ...options, list: this.list });
    this.#reform = new Reform({
      ...options,
      record: this.#record,
      epoch: () => group.epoch,
      write: (changes) => group.write(freshId(), { type: 'all', changes: [...changes] }),
    });
  }

  /** What an operator should know, one sentence each. */
  warnings(): readonly AgentProblem[] {
    const { group } = this.#options;
    return [
      ...(this.#toReform && this.#warnings.length === 0
        ? [agentProblem('docker-state', this.#reform.says)]
        : this.#warnings),
      ...lockWarnings(this.#reports, group.state.tables, group.id),
    ];
  }

  /** Whether Docker's half of a rebuild is still to come; not where only the operator can help it on. */
  get rebuilding(): boolean {
    return this.#toReform && this.#reform.says !== SEALED;
  }

  /** From the last look at Docker's list, and the reports until then. Null if that look failed. */
  get diagnosis(): EngineDiagnosis | null {
    return this.#diagnosis;
  }

  /** Answers a node's report. Only the leader is asked. */
  async report(id: string, report: EngineReport, { from, passedOnBy }: ReportOrigin): Promise<Assignment> {
    const { group } = this.#options;
    const node = group.state.tables.nodes.get(id);
    if (node === undefined) throw new BeltError('unknown_machine', 'The caller is not a node of this cluster');
    remember(this.#reports, id, report, group.state.tables.nodes);
    this.#receivedAt.set(report, this.#options.clock.monotonic());
    if (report.swarm === 'inactive' && !(await this.#joins.mayJoin(id, passedOnBy === undefined))) return WAIT;
    if (report.swarm !== 'inactive') this.#joins.joined(id);
    if (await this.#mustRejoin(node, report)) {
      await this.sendAway(id);
      return { act: 'leave' };
    }
    const assignment = assign(id, report, this.#situation(node, report));
    if (assignment.act === 'leave' && report.isManager && !(await this.list.isOut(report.dockerId ?? node.dockerId))) {
      await this.stepDown(id, { force: false, signal: AbortSignal.timeout(CALL_MS) }).catch(() => undefined);
      return WAIT;
    }
    const nonce = this.#claims.nonceOf(id);
    if (assignment.act === 'join') return { ...assignment, nonce };
    if (assignment.act !== 'none') return assignment;
    if (assignment.settled) {
      await this.#write(updateWithheld(group.state.tables, node, report));
      return { ...assignment, isHealthy: this.#isHealthy };
    }
    this.pace.endPause();
    return (await this.#learn(node, report, from)) ? { act: 'none', settled: true } : { ...assignment, nonce };
  }

  #observed(): ObservedEngines {
    const { group, ready } = this.#options;
    const { nodes, swarm } = group.state.tables;
    const isReady = ready();
    return {
      nodes: reportedNodes(nodes.values(), this.#reports, (id) => id === group.id || isReady(id)),
      listed: this.list.nodes,
      swarmId: swarm?.swarmId,
    };
  }

  /** Decides from a new look at Docker's list, which is only worth it for an engine that cannot come back by itself. */
  async #mustRejoin({ name }: NodeRecord, report: EngineReport): Promise<boolean> {
    const { swarm, dockerId, expired } = report;
    const isSuspect =
      expired != null || (swarm === 'pending' && dockerId !== null && !(await this.list.shows(dockerId)));
    return isSuspect && (await this.list.isSeen()) && mustRejoin(this.#observed(), name, factsOf(report));
  }

  async #write(changes: Change[]): Promise<void> {
    if (changes.length === 0) return;
    await this.#options.group.write(freshId(), { type: 'all', changes });
    this.pace.nodeChanged();
  }

  /** An engine may stand in another swarm: only an id that our swarm lists is written down. */
  async #learn(node: NodeRecord, report: EngineReport, from: string | null): Promise<boolean> {
    const { group } = this.#options;
    const asked = group.state.tables.swarm !== null && report.swarm === 'active';
    if (!asked || !(await this.#claims.verify(node, report, from))) return false;
    // A restore also puts an engine into a swarm, and then sets the availability itself.
    const isRestored = isAdopted(group) === undefined && node.role === 'manager';
    const member = report.byHand && !isRestored ? this.list.nodes.find(({ id }) => id === report.dockerId) : undefined;
    const sight = firstSight(node, report.dockerId, member);
    await this.#write([
      ...this.#record.leaveBehind(node.dockerId === null ? [] : [node.dockerId]),
      ...updateWithheld(group.state.tables, node, report),
      ...(sight.type === 'all' ? sight.changes : [sight]),
    ]);
    return true;
  }

  /** One look by the leader; true when something was done and another look is worth it at once. */
  async work(signal: AbortSignal): Promise<boolean> {
    const { group, engine } = this.#options;
    if (!this.pace.isDue) return false;
    if (!hasEngine(group.state.tables)) return false;
    if (group.state.tables.swarm === null) return this.#found();
    this.pace.startPass();
    try {
      if (await this.#leaveReform()) return true;
      const step = await this.#reform.step(signal);
      if (step === 'waiting') return this.#wait(this.#reform.says);
      if (step === 'done') this.#warnings = [];
      if (step === 'done' || (await this.#handOver(signal))) return true;
      const docker = await this.list.look(within(CALL_MS, signal));
      const unlockKey = (): Promise<string> => engine.unlockKey(within(CALL_MS, signal));
      const rotated = await this.#record.rotated(this.#reports.get(group.id)?.tokens, unlockKey);
      if (rotated.length > 0) await group.write(freshId(), { type: 'all', changes: rotated });
      const byHand = await this.#record.learnByHand(docker, freshId());
      const nodes = this.#beltNodes();
      this.pace.setPendingPromotions(pendingPromotions(nodes, docker));
      const decision = decide({
        nodes,
        docker,
        agreed: allAgreed(group.state.tables),
        abandoned: new Set([...this.list.abandoned(), ...this.#record.leftBehind(docker)]),
        steppingDown: this.#stepping(),
        byHand,
      });
      this.#warnings = decision.warnings;
      this.#diagnosis = diagnoseEngines(this.#observed());
      this.#healthyAt = isSwarmHealthy(nodes, docker) ? this.#options.clock.monotonic() : null;
      this.#unseenSince = null;
      await this.#carryOut(decision.actions, signal);
      return decision.actions.length > 0;
    } catch (error) {
      return this.#wait(this.#advice((error as Error).message));
    } finally {
      this.pace.endPass(this.#record.current ? LOOK.mostMs : LOOK.rebuildingMs, group.state.tables.nodes.size);
    }
  }

  /**
   * Takes a manager out of Docker's Raft before its agent steps down. Resolves when Docker's list shows it as a worker.
   * Rejects with `timeout`, and with `refused` where that would cost Docker's quorum (`force`: left to the reconciler).
   */
  async stepDown(id: string, options: { readonly force: boolean; readonly signal: AbortSignal }): Promise<void> {
    const { group, clock } = this.#options;
    const node = group.state.tables.nodes.get(id);
    if (node?.dockerId == null || group.state.tables.swarm === null) return;
    this.#steppingDown.set(id, Infinity);
    let until = 0;
    try {
      await this.#demoteEngine(node, options);
      until = clock.monotonic() + FOLLOW_MS;
    } finally {
      this.#steppingDown.set(id, until);
    }
  }

  /** Has a node's engine leave the swarm when it reports next; it joins again, as another node of Docker's. */
  readonly sendAway = (id: string): Promise<void> =>
    this.#record.sendAway(id, freshId()).finally(() => void this.#steppingDown.delete(id));

  /**
   * What the reconciler leaves alone: until belt's record names a worker, which the caller of {@link stepDown} writes
   * next. An engine that has to leave manages no more, whatever its node is.
   */
  #stepping(): Set<string> {
    const { group, clock } = this.#options;
    for (const [id, until] of this.#steppingDown) {
      if (clock.monotonic() >= until || group.state.tables.nodes.get(id)?.role !== 'manager')
        this.#steppingDown.delete(id);
    }
    return new Set([...this.#steppingDown.keys(), ...this.#record.leaving()]);
  }

  async #demoteEngine(
    node: NodeRecord,
    options: { readonly force: boolean; readonly signal: AbortSignal },
  ): Promise<void> {
    const { engine, clock } = this.#options;
    for (let asked = false; ;) {
      const list = await engine.nodes(within(CALL_MS, options.signal)).catch((error: unknown) => {
        if (options.force) return null;
        throw error;
      });
      // Docker has no quorum to step down from: forced, the reconciler finishes it when there is one.
      if (list === null) return;
      const target = list.find((other) => other.id === node.dockerId);
      if (target === undefined || (target.role === 'worker' && target.reachability === null)) return;
      // Docker cannot demote a node whose promotion is unfinished. One that cannot finish it rejoins as a worker.
      const isBeingPromoted = target.reachability === null;
      if (isBeingPromoted && (target.state === 'down' || options.force))
        return this.#record.sendAway(node.id, freshId());
      if (!asked && !isBeingPromoted) {
        if (!mayDemote(target, list)) {
          if (options.force) return;
          throw new BeltError(
            'refused',
            `Cannot demote ${node.name}: too few of the other Swarm managers are reachable`,
            { machine: node.name, hint: 'Start the other managers first.' },
          );
        }
        await stepAsideIfMistakenFor(node, { ...this.#options, ready: this.#options.ready() }, options.signal);
        await engine.updateNode(target.id, { role: 'worker' }, within(CALL_MS, options.signal));
        asked = true;
      }
      await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
      if (options.signal.aborted)
        throw new BeltError(
          'timeout',
          `Timed out waiting for Docker to demote manager ${node.name}. The agent keeps retrying.`,
          {
            machine: node.name,
            hint: { rerun: true },
          },
        );
    }
  }

  get #isHealthy(): boolean {
    if (this.#healthyAt === null || this.#toReform) return false;
    return this.#options.clock.monotonic() - this.#healthyAt < HEALTH_VALID_MS;
  }

  get #toReform(): boolean {
    return this.#options.group.state.tables.swarm !== null && !this.#record.current;
  }

  /** Docker's quorum may be lost while the agents kept theirs: after a while the operator is told the way out. */
  #advice(why: string): string {
    const { group, clock, ready } = this.#options;
    this.#unseenSince ??= clock.monotonic();
    const isNew = clock.monotonic() - this.#unseenSince < ADVICE_MS;
    const managers = [...group.state.tables.nodes.values()].filter(
      ({ id, role }) => role === 'manager' && (id === group.id || ready()(id)),
    );
    return unreadableSwarmAdvice(why, this.#toReform ? [] : managers, this.#reports, isNew);
  }

  #wait(says: string): false {
    this.list.lost();
    this.#healthyAt = null;
    this.#diagnosis = null;
    this.#warnings = [agentProblem('docker-state', says)];
    return false;
  }

  #situation(node: NodeRecord, report: EngineReport): Situation {
    const { group, sealer, advertise } = this.#options;
    const { swarm } = group.state.tables;
    const reachable = this.list.nodes.filter(
      (other) => other.reachability === 'leader' || other.reachability === 'reachable',
    );
    const addresses = reachable.map(({ address }) => address).filter((one) => one !== '' && one !== '0.0.0.0');
    // An engine that has failed to load its state reports no ID.
    const dockerId = report.dockerId ?? (report.swarm === 'error' ? node.dockerId : null);
    const own = !this.list.isLost && this.#reports.get(group.id)?.isManager === true ? [advertise()] : [];
    return {
      swarm: swarm === null ? null : { workerToken: sealer().open('swarm/worker', swarm.workerToken) },
      ...this.#record.chosen,
      dockerId: node.dockerId,
      staleManager: dockerId !== null && this.#record.wasLeftBehind(dockerId),
      awaitsPromotion:
        node.role === 'manager' && this.list.nodes.find(({ id }) => id === node.dockerId)?.reachability === null,
      managers: addresses.length > 0 ? addresses : own,
    };
  }

  /** Before there is a swarm: decides who forms it, or records the one that is there. */
  async #found(): Promise<boolean> {
    const { group, ready, clock, log } = this.#options;
    const managers = [...group.state.tables.nodes.values()].filter(
      (node) => node.role === 'manager' && (node.id === group.id || ready()(node.id)),
    );
    const current = this.#record.founder;
    // It may have formed the swarm under a leader that died before it wrote that down.
    if (
      current !== null &&
      !this.#reports.has(current) &&
      clock.monotonic() < (this.#founderDue ??= clock.monotonic() + FOUNDER_MS)
    )
      return false;
    const founder = chooseFounder(
      current,
      group.id,
      managers.map((node) => node.id),
      this.#reports,
    );
    const tokens = founder === null ? null : (this.#reports.get(founder)?.tokens ?? null);
    if (tokens !== null) {
      log(`engine: swarm ID is ${tokens.swarmId}`);
      const changes = [this.#record.formed(tokens), this.#record.markCurrent()];
      // belt chooses who forms the swarm before it does: one without a chosen founder was made by hand.
      if (founder !== current) changes.push(this.#record.foundByHand());
      await group.write(freshId(), { type: 'all', changes });
      return true;
    }
    if (founder === null || founder === current) return false;
    await group.write(freshId(), this.#record.choose(founder));
    return true;
  }

  /**
   * Docker's list is seen by Docker's managers only: an agent whose engine is none hands the lead to one whose engine
   * is.
   */
  async #handOver(signal: AbortSignal): Promise<boolean> {
    const { group, engine } = this.#options;
    const info = await engine.info(within(CALL_MS, signal));
    // Made by hand since: what it lists says nothing of the nodes of ours.
    const other = info?.swarmId != null && info.swarmId !== group.state.tables.swarm?.swarmId;
    if (info?.isManager === true && !other) return info.swarmId === null && this.#leaveIfCutOff();
    if (await this.#leaveTo(({ tokens }) => tokens?.swarmId === group.state.tables.swarm?.swarmId)) return true;
    if (!other) return false;
    throw new BeltError('engine', `Docker Engine is a manager of a different swarm (${info.swarmId})`);
  }

  /**
   * Transfers leadership if Docker has a quorum without this engine. An early report is no proof of that, because a
   * leader that has lost its quorum still answers for a while.
   */
  async #leaveIfCutOff(): Promise<boolean> {
    if (this.#unseenSince === null) return false;
    const decidedAt = this.#unseenSince + DOCKER_DECIDES_MS;
    const { swarm } = this.#options.group.state.tables;

    const hasLeft = await this.#leaveTo((report, node) => {
      const readsSwarm = report.tokens?.swarmId === swarm?.swarmId && report.dockerId === node.dockerId;
      return readsSwarm && (this.#receivedAt.get(report) ?? 0) >= decidedAt;
    });
    if (hasLeft) this.#unseenSince = null;
    return hasLeft;
  }

  /** Only an engine that managed the swarm can go on alone: where this one is new to it, another leads the rebuild. */
  async #leaveReform(): Promise<boolean> {
    if (!this.#toReform || this.#reports.get(this.#options.group.id)?.isManager !== false) return false;
    return this.#leaveTo(({ isManager, dockerId }, node) => isManager && dockerId === node.dockerId);
  }

  #leaveTo(isFit: Parameters<typeof transferLeadership>[1]): Promise<boolean> {
    return transferLeadership({ ...this.#options, reports: this.#reports, ready: this.#options.ready() }, isFit);
  }

  #beltNodes(): BeltNode[] {
    const { group } = this.#options;
    const ready = this.#options.ready();
    return [...group.state.tables.nodes.values()].map((node) => ({
      ...withoutWithheld(group.state.tables, node),
      ready: node.id === group.id || ready(node.id),
      facts: factsOf(this.#reports.get(node.id)),
    }));
  }

  async #carryOut(actions: readonly EngineAction[], signal: AbortSignal): Promise<void> {
    const { engine, group, clock } = this.#options;
    await changeDockerNodes(engine, actions, { clock, signal, committed: (ms) => this.#joins.committed(ms) });
    const { tables } = group.state;
    const changes: Change[] = [];
    const gone: string[] = [];
    for (const action of actions) {
      if (action.do === 'drop' || action.do === 'remove')
        await engine.removeNode(action.dockerId, { force: true }, within(CALL_MS, signal));
      if (action.do === 'remove' || action.do === 'forget') {
        changes.push({ type: 'setting.remove', key: AGREED_SETTING + action.node });
        gone.push(action.dockerId);
      }
      if (action.do === 'remove') changes.push(...forgetWithheld(tables, action.node));
      if (action.do === 'forget') changes.push({ type: 'node.facts', node: action.node, facts: { dockerId: null } });
      else if (action.do === 'agree') changes.push(agreeOn(action.node, action.agreed));
      else if (action.do === 'adopt') {
        const node = tables.nodes.get(action.node);
        changes.push(...adoption(action, node && withoutWithheld(tables, node)));
      }
    }
    changes.push(...this.#record.leaveBehind(gone));
    for (const batch of chunk(changes, BATCH)) await group.write(freshId(), { type: 'all', changes: batch });
  }
}
