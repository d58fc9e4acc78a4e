/** Starts the manager role and detects demotion. This module is loaded when the agent first becomes a manager. */
import { pause } from '../../concurrency/clock.ts';
import { asBeltError, BeltError, isBeltError } from '../../errors.ts';
import { Manager } from '../control/manager.ts';
import { isVoter, type RunningGroup } from '../member/running-group.ts';
import type { AgentHandle } from '../recovery/agent-handle.ts';
import { recall, rejoin } from '../recovery/rejoin.ts';
import { createSealer } from '../store/sealer.ts';
import type { AgentListener } from '../transport/listener.ts';
import { isKnownManager } from './call-handlers.ts';
import { fenceLostMachines } from './fence-lost.ts';
import { describeRoleFailure } from './role-failure.ts';

/**
 * In ms. `enterMs`: between a new manager's requests to join Raft. `lostMs`: without a leader, until a manager checks
 * its role. `rejoinMs`, `recallMs`: between a stale manager's attempts, and between calls to it. `fenceMs`: between
 * calls to the machines of a lost region.
 */
const TIMING = { enterMs: 75, lostMs: 1500, rejoinMs: 300, recallMs: 2000, fenceMs: 10_000 } as const;

/** One period in which the agent is a manager. */
export class ManagerRole {
  readonly #agent: AgentHandle;
  readonly #stop: AbortSignal;
  readonly #onProblem: (why: string) => void;
  #leaderSeen = 0;

  /** `stop` signals the agent's shutdown. `onProblem` receives the reason why the agent cannot act as a manager. */
  constructor(agent: AgentHandle, stop: AbortSignal, onProblem: (why: string) => void) {
    this.#agent = agent;
    this.#stop = stop;
    this.#onProblem = onProblem;
  }

  /** Fetches the encryption key if it is missing, and starts the Raft member. Rejects if the manager cannot start. */
  async start(listener: AgentListener | null): Promise<Manager> {
    const { identity, peers, attachment, ports } = this.#agent;
    const { clock, log, files, engine, lifetimeMs } = ports;
    if (files.sealKey() === null) files.saveSealKey(await this.#fetchKey());
    const group = await this.#startGroup();
    await listener?.expectMany();
    // biome-ignore lint/style/noNonNullAssertion: the key was saved above
    const sealer = createSealer(Buffer.from(files.sealKey()!, 'hex'));
    return new Manager({
      clock,
      log,
      identity,
      peers,
      group,
      sealer,
      lifetimeMs: () => lifetimeMs,
      engine,
      attachment,
    });
  }

  /** Starts the background checks, which run for as long as `manager` is active. */
  watch(manager: Manager): void {
    this.#leaderSeen = this.#agent.ports.clock.monotonic();
    void this.#watchRole(manager);
    void this.#recallStaleManagers(manager);
    void this.#fenceLostMachines(manager);
  }

  async #fetchKey(): Promise<string> {
    const agent = this.#agent;
    try {
      return (await agent.peers.any(agent.managers(), 'member.keys', {}, { timeoutMs: 5000 })).sealKey;
    } catch (error) {
      if (!isBeltError(error, 'forbidden') || error.retryable) throw error;
      // Either that manager has not applied the promotion yet, or this node is demoted again and must renew.
      agent.learn(await agent.peers.any(agent.managers(), 'member.membership', {}, { timeoutMs: 2000 }));
      throw new BeltError('forbidden', error.message, { retryable: true });
    }
  }

  #startGroup(): Promise<RunningGroup> {
    const agent = this.#agent;
    const { identity } = agent;
    const { log, files, startGroup } = agent.ports;
    return startGroup({
      cluster: identity.config.clusterId,
      id: identity.certificate.name,
      address: identity.config.address,
      networks: identity.config.networks,
      folder: files.paths.raft,
      // Only the first manager has the CA key in a file.
      founding: files.caKey() !== null,
      managers: () => identity.managers,
      limits: identity.config.raft ?? {},
      credentials: () => identity.credentials(),
      identify: identity.identify,
      isManager: (node) => isKnownManager(agent, node),
      log,
      onChange: () => agent.manager?.changed(),
      onFailure: (error) => {
        const why = describeRoleFailure(error, identity.config.machine);
        this.#onProblem(why);
        log(`raft: ${why}`);
        // Disconnects this manager's workers, so that they search for the new leader.
        agent.manager?.changed();
      },
    });
  }

  /** Asks to join Raft until this manager is a voter. After a long time without a leader, checks its role. */
  async #watchRole(manager: Manager): Promise<void> {
    const { log, random } = this.#agent.ports;
    const { group } = manager;
    while (
      await this.#isActiveAfter(
        manager,
        (group.newerEpoch === null ? TIMING.enterMs : TIMING.rejoinMs) * (0.75 + random() / 2),
      )
    ) {
      try {
        if (group.newerEpoch !== null) await rejoin(this.#agent, manager);
        else if (!isVoter(group) && group.status().role !== 'failed') await this.#enter(manager);
        else await this.#verifyStillManager(manager);
      } catch (error) {
        const failure = asBeltError(error);
        if (group.newerEpoch !== null || (!failure.retryable && failure.code !== 'timeout')) {
          if (this.#agent.trouble !== failure.message) log(`entering: ${failure.message}`);
          this.#onProblem(failure.message);
        }
      }
    }
  }

  async #recallStaleManagers(manager: Manager): Promise<void> {
    const { peers, identity } = this.#agent;
    while (await this.#isActiveAfter(manager, TIMING.recallMs)) await recall(peers, identity.config.clusterId, manager);
  }

  async #fenceLostMachines(manager: Manager): Promise<void> {
    while (await this.#isActiveAfter(manager, TIMING.fenceMs))
      if (manager.group.newerEpoch === null) await fenceLostMachines(this.#agent, manager, this.#stop);
  }

  /** Waits `ms`, then returns whether `manager` is still active. */
  async #isActiveAfter(manager: Manager, ms: number): Promise<boolean> {
    await pause(this.#agent.ports.clock, ms, this.#stop);
    return this.#agent.manager === manager && !this.#stop.aborted;
  }

  async #enter(manager: Manager, { again = false } = {}): Promise<void> {
    const agent = this.#agent;
    try {
      const { group } = manager;
      const { epoch } = await agent.peers.any(
        agent.managers(),
        'member.enter',
        { address: agent.identity.config.address, epoch: group.epoch },
        { timeoutMs: 3000 },
      );
      if (epoch > group.epoch && group.status().lastIndex === 0) await agent.enterAnew(epoch);
      else group.observeEpoch(epoch);
    } catch (error) {
      if (again || !isBeltError(error, 'forbidden')) throw error;
      await this.#checkDesiredRole(manager);
    }
  }

  async #verifyStillManager(manager: Manager): Promise<void> {
    const now = this.#agent.ports.clock.monotonic();
    if (manager.group.status().leader !== null) this.#leaderSeen = now;
    // Only a new connection reveals a missed CA rotation, after which this manager's Raft connections are rejected.
    if (now - this.#leaderSeen >= TIMING.lostMs) this.#agent.peers.renew();
    else if (manager.membershipOf(manager.group.id)?.role !== 'worker') return;
    this.#leaderSeen = now;
    await this.#checkDesiredRole(manager);
  }

  /**
   * Asks the other managers for this node's role. It steps down only once they no longer count it, because they may
   * need it for the quorum to remove it. If it was promoted again before it noticed, it rejoins Raft.
   */
  async #checkDesiredRole(manager: Manager): Promise<void> {
    const agent = this.#agent;
    const membership = await agent.peers.any(agent.managers(), 'member.membership', {}, { timeoutMs: 2000 });
    manager.group.observeEpoch(membership.epoch);
    if (membership.role === 'manager') agent.learn(membership);
    if (manager.group.newerEpoch !== null || membership.managers.some(({ id }) => id === manager.group.id)) return;
    if (membership.role === 'worker') await agent.renewer.renew({ byOthers: true });
    else await this.#enter(manager, { again: true });
  }
}
