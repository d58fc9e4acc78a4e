/**
 * Every node's half of the engine's work: it tells the leader how its engine stands and does what it is told, until
 * both are content.
 */
import { asBeltError, BeltError } from '../../errors.ts';
import { within, type Clock } from '../../concurrency/clock.ts';
import { Waiters } from '../../concurrency/waiters.ts';
import type { Log } from '../ports.ts';
import type { Assignment, EngineReport, EngineProof } from '../protocol/engine-report.ts';
import type { Engine, EngineInfo, EngineNetwork } from './engine.ts';
import { proofText } from './node-proof.ts';
import type { EngineFacts, InfoFacts } from '../../schemas/engine-facts.ts';

export interface EngineFollowerOptions {
  readonly engine: Engine;
  /** The address that Docker's members reach this machine by, as it is when the engine joins. */
  readonly advertise: () => string;
  readonly network?: (() => EngineNetwork) | undefined;
  /** Engines are going over to another network: this one may soon be told to. */
  readonly isTurning?: () => boolean;
  readonly clock: Clock;
  readonly log: Log;
  /** Whether this node ever put its engine into a swarm. It survives restarts, and is set before the attempt. */
  readonly ownJoin?: { readonly isSet: () => boolean; readonly set: () => void };
  /** Runs before the engine leaves, which erases its Swarm state. If this rejects, the engine stays. */
  readonly beforeLeave?: () => Promise<void>;
  /** Runs after each report. Healthy means that the leader confirms it, and that this engine is in the swarm. */
  readonly onHealth?: (health: { readonly isHealthy: boolean }) => Promise<void>;
  /** Adds what the machine shows to the engine's answer, which is null if there was none. */
  readonly facts?: (info: InfoFacts | null) => Promise<EngineFacts>;
  /** Whose engine it is. */
  readonly self: () => { readonly cluster: string; readonly node: string };
  /** Brings the report to the leader. Rejects while there is none. */
  readonly report: (report: EngineReport) => Promise<Assignment>;
}

/** Said of engines that nothing can be told. */
const PROBLEM: Partial<Record<EngineReport['swarm'], string>> = {
  absent: 'Docker Engine is not responding',
  locked: 'Docker is locked (autolock) until you run docker swarm unlock',
};
const EXPIRED = "Docker's Swarm certificate expired while the node was stopped";
/**
 * Milliseconds between reports: while something is to come, when all is settled, the same while engines go over to
 * another network, and after a failure.
 */
const REPORT_MS = { unsettled: 500, settled: 15_000, turning: 3_000, failed: 2_000 } as const;
/** After a start or an action the next step is usually close, so the intervals start here and double, ms. */
const FIRST_REPORT_MS = 50;
/** Longest any one call of the engine may take, ms. A join waits for the swarm's leader, who takes one at a time. */
const ENGINE_MS = { info: 5_000, join: 60_000 } as const;
/**
 * How long an engine that stands in no swarm is taken at its word while it waits for its turn, ms: Docker starts three
 * programs for each such question, which many engines on one computer, and small machines, feel.
 */
const INACTIVE_MS = 5_000;

export class EngineFollower {
  readonly #options: EngineFollowerOptions;
  readonly #stop = new AbortController();
  #cancel: () => void = () => undefined;
  #busy: Promise<void> | null = null;
  #lastProblem: string | null = null;
  #settled = false;
  #stands = 'the managers have not admitted it';
  #locked = false;
  /** What the leader wants signed with the next report. */
  #nonce: string | null = null;
  /** Who waits for the next answer of the leader. */
  readonly #waiting: Waiters;
  /** An engine that said it stands in no swarm, and until when that is believed, monotonic ms. */
  #inactive: { readonly info: EngineInfo; readonly until: number } | null = null;
  /** When this follower started or last acted, monotonic ms. */
  #actedAt: number;

  constructor(options: EngineFollowerOptions) {
    this.#options = options;
    this.#actedAt = options.clock.monotonic();
    this.#waiting = new Waiters(options.clock);
    this.#schedule(0);
  }

  /** What keeps the engine from being where it should be; null when nothing does. */
  problem(): string | null {
    return this.#lastProblem;
  }

  /** While it is not settled and nothing failed: what is waited for. */
  get stands(): string {
    return this.#stands;
  }

  /** Whether the leader said that nothing is to come. */
  get settled(): boolean {
    return this.#settled;
  }

  /** Whether the engine waits for the key of Docker's autolock, which no agent has. */
  get locked(): boolean {
    return this.#locked;
  }

  /** Something changed: report now. */
  wake(): void {
    if (this.#busy === null) this.#schedule(0);
  }

  /** Resolves when the leader has answered next, at the latest after `ms`. */
  turned(ms: number): Promise<void> {
    return this.#waiting.wait(ms);
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#cancel();
    await this.#busy;
    await this.#promoteThrough([]);
    this.#waiting.wake();
  }

  #schedule(ms: number): void {
    this.#cancel();
    if (this.#stop.signal.aborted) return;
    this.#cancel = this.#options.clock.after(ms, () => {
      this.#busy ??= this.#turn().then((next) => {
        this.#busy = null;
        this.#schedule(next);
        this.#waiting.wake();
      });
    });
  }

  async #turn(): Promise<number> {
    try {
      const report = await this.#look();
      const assignment = await this.#tell(report);
      this.#nonce = ('nonce' in assignment ? assignment.nonce : undefined) ?? null;
      const managers = (assignment.act === 'none' ? assignment.promoteThrough : undefined) ?? [];
      await this.#promoteThrough(managers);
      const isHealthy = assignment.act === 'none' && assignment.isHealthy === true && report.swarm === 'active';
      await this.#options.onHealth?.({ isHealthy });
      await this.#act(assignment);
      if (assignment.act !== 'none') this.#actedAt = this.#options.clock.monotonic();
      this.#locked = report.swarm === 'locked';
      this.#lastProblem = report.expired == null ? (PROBLEM[report.swarm] ?? null) : EXPIRED;
      this.#stands =
        report.swarm === 'inactive' || report.swarm === 'absent'
          ? 'the managers have not admitted it'
          : `Docker reports Swarm state ${report.swarm}${report.dockerId === null ? '' : ` with node ID ${report.dockerId}`}, but the Swarm managers do not list the node; if this persists, restart Docker on it`;
      this.#settled = assignment.act === 'none' && assignment.settled;
      if (assignment.act !== 'none') return 0;
      if (!assignment.settled) return this.#backoff(REPORT_MS.unsettled);
      return managers.length > 0 || this.#options.isTurning?.() === true ? REPORT_MS.turning : REPORT_MS.settled;
    } catch (error) {
      const { message } = asBeltError(error);
      if (message !== this.#lastProblem && !this.#stop.signal.aborted) this.#options.log(`engine: ${message}`);
      this.#lastProblem = message;
      await this.#options.onHealth?.({ isHealthy: false });
      await this.#promoteThrough([]);
      return this.#backoff(REPORT_MS.failed);
    }
  }

  /** A failure is only logged, because most promotions need no relay. */
  #promoteThrough(managers: readonly string[]): Promise<void> {
    const { engine, log } = this.#options;
    return engine.promoteThrough(managers).catch((error: unknown) => log(`engine: ${asBeltError(error).message}`));
  }

  #backoff(maxMs: number): number {
    return Math.min(maxMs, Math.max(FIRST_REPORT_MS, this.#options.clock.monotonic() - this.#actedAt));
  }

  /** Brings a report to the leader, which may hold its answer until the engine's turn comes; not once this stops. */
  #tell(report: EngineReport): Promise<Assignment> {
    const { signal } = this.#stop;
    return new Promise((resolve, reject) => {
      const end = (): void => reject(new BeltError('interrupted', 'The agent stopped managing Docker Engine'));
      signal.addEventListener('abort', end, { once: true });
      void this.#options
        .report(report)
        .then(resolve, reject)
        .finally(() => signal.removeEventListener('abort', end));
    });
  }

  #within(ms: number): AbortSignal {
    return within(ms, this.#stop.signal);
  }

  async #info(): Promise<EngineInfo | null> {
    const { engine, clock } = this.#options;
    if (this.#inactive !== null && clock.monotonic() < this.#inactive.until) return this.#inactive.info;
    const info = await engine.info(this.#within(ENGINE_MS.info));
    this.#inactive = info?.swarm === 'inactive' ? { info, until: clock.monotonic() + INACTIVE_MS } : null;
    return info;
  }

  async #look(): Promise<EngineReport> {
    const { engine } = this.#options;
    const info = await this.#info();
    const facts = await this.#options.facts?.(info?.facts ?? null);
    if (info === null)
      return { version: null, swarm: 'absent', dockerId: null, isManager: false, tokens: null, proof: null, facts };
    const manages = info.isManager && info.swarm === 'active';
    // A manager whose swarm has lost its quorum cannot read the tokens; that is no reason not to report.
    const tokens = manages ? await engine.tokens(this.#within(ENGINE_MS.info)).catch(() => null) : null;
    const { version, swarm, nodeId: dockerId, isManager, expired } = info;
    const origin = this.#options.ownJoin?.isSet() === false ? { byHand: true } : {};
    return {
      version,
      swarm,
      dockerId,
      isManager,
      tokens,
      expired,
      facts,
      ...origin,
      proof: await this.#prove(dockerId),
    };
  }

  async #prove(dockerId: string | null): Promise<EngineProof | null> {
    const { engine, self } = this.#options;
    if (this.#nonce === null || dockerId === null) return null;
    return engine.prove(proofText({ ...self(), dockerId, nonce: this.#nonce }));
  }

  async #act(assignment: Assignment): Promise<void> {
    const { engine, log } = this.#options;
    if (assignment.act === 'none') return;
    const [advertise, network] = [this.#options.advertise(), this.#options.network?.()];
    log(`engine: ${assignment.act}`);
    this.#inactive = null;
    this.#options.ownJoin?.set();
    if (assignment.act === 'leave') await this.#options.beforeLeave?.();
    const signal = this.#within(ENGINE_MS.join);
    if (assignment.act === 'init')
      await engine.init(
        { advertise, network: withPools(network, assignment.pools), availability: 'drain', forceNew: false },
        signal,
      );
    else if (assignment.act === 'leave') await engine.leave({ force: true }, signal);
    else
      await engine.join(
        { managers: assignment.managers, token: assignment.token, advertise, network, availability: 'drain' },
        signal,
      );
  }
}

/** What the configuration says goes before what was chosen. */
function withPools(network: EngineNetwork | undefined, pools: readonly string[]): EngineNetwork | undefined {
  return pools.length === 0 || network?.pools !== undefined ? network : { ...network, pools };
}
