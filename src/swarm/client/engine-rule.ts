/**
 * The one rule for Docker's answers. Every request of {@link Swarm} passes it, so callers need no retries of their own.
 *
 * - An engine that cannot answer is skipped, and the next one is asked.
 * - While Docker's managers have no leader, the request is repeated until a deadline.
 * - So is a request with `awaitsEngine` while no engine can answer it.
 * - A request whose answer was lost is repeated. If Docker then rejects a write, the object is read back (read-back.ts).
 * - An answer about networks counts only with a leader (network-answers.ts).
 *
 * A conflict with another write requires a new read, so callers wrap both requests in `retryConflicts()`.
 */
import { pausePoll } from '../../concurrency/poll.ts';
import { type BeltError, failureIn, isBeltError } from '../../errors.ts';
import { ANSWER_LOST, ENGINE_STOPPED, type EngineRequest, NO_LEADER, OUTDATED } from './engine-call.ts';
import { isRepeatable, readBack } from './read-back.ts';

/** How long an election may take, and the pause between attempts, ms. Docker's followers wait for up to 20 s. */
const ELECTION = { forMs: 20_000, pauseMs: 500 } as const;
/** A read with a shorter time limit than this says nothing about an election's chances, ms. */
const IN_VAIN_MS = 4_000;
/** How long an engine may take to restart, ms. */
const RESTART_MS = 30_000;
/** How often the engines are asked after lost answers. */
const LOST_ROUNDS_MAX = 3;

type Engine = (request: EngineRequest) => Promise<unknown>;

/** What the requests of one command share about an election. */
export interface ElectionWatch {
  /** False if no election can succeed, or another request has just waited in vain. */
  mayWait(): boolean;
  onWait(): void;
  onTimeout(): void;
}

export interface Engines {
  /** The engines to try, in order. At least one. */
  readonly engines: readonly Engine[];
  /** Null for a request that must not wait for a leader. */
  readonly election: ElectionWatch | null;
  readonly signal: AbortSignal;
}

/** Whether Docker has decided about the request, so that every other engine would answer the same. */
function isFinal({ code, retryable, reason }: BeltError): boolean {
  if (code === 'engine') return !retryable || reason === OUTDATED;
  return code !== 'unreachable';
}

/** A timeout also hides the outcome, but repeating a read would only double the wait for an engine that hangs. */
const isLost = (error: BeltError, { method }: EngineRequest): boolean =>
  error.reason === ANSWER_LOST || (error.code === 'timeout' && method !== 'GET');

class Exchange {
  readonly #request: EngineRequest;
  readonly #target: Engines;
  /** An earlier attempt may have been carried out. */
  #isInDoubt = false;

  constructor(request: EngineRequest, target: Engines) {
    this.#request = request;
    this.#target = target;
  }

  async run(): Promise<unknown> {
    const startedAt = performance.now();
    for (let round = 1; ; round += 1) {
      const failures: BeltError[] = [];
      for (const engine of this.#target.engines) {
        const result = await this.#attempt(engine);
        if ('answer' in result) return result.answer;
        failures.push(result.failure);
      }
      await this.#pauseOrThrow(failures, { round, waitedMs: performance.now() - startedAt });
    }
  }

  /** Returns the answer, or a failure after which another attempt may succeed. */
  async #attempt(engine: Engine): Promise<{ readonly answer: unknown } | { readonly failure: BeltError }> {
    const request = this.#request;
    try {
      return { answer: await engine(request) };
    } catch (error) {
      const failure = failureIn(error);
      const isFirstLoss = isLost(failure, request) && !this.#isInDoubt;
      if (isFinal(failure) && !isFirstLoss) return { answer: await this.#ownAnswer(failure) };
      if (!isRepeatable(request)) throw failure;

      // A leader can lose its role after it has stored a write.
      this.#isInDoubt ||= isFirstLoss || (failure.code === 'engine' && failure.reason !== ENGINE_STOPPED);
      return { failure };
    }
  }

  /** Throws `rejection`, unless it only shows that an earlier attempt has succeeded. */
  async #ownAnswer(rejection: BeltError): Promise<unknown> {
    if (!this.#isInDoubt) throw rejection;

    const answer = await readBack((read) => askEngines(read, this.#target), this.#request, rejection);
    if (answer === null) throw rejection;
    return answer;
  }

  async #pauseOrThrow(
    failures: readonly BeltError[],
    { round, waitedMs }: Record<'round' | 'waitedMs', number>,
  ): Promise<void> {
    const { election, signal } = this.#target;
    const leaderless = failures.find(({ reason }) => reason === NO_LEADER);
    const failure = leaderless ?? (failures.at(-1) as BeltError);

    if (this.#request.awaitsEngine && waitedMs < RESTART_MS) {
      if (round === 1 && leaderless !== undefined) election?.onWait();
    } else if (leaderless === undefined || election === null) {
      if (round >= LOST_ROUNDS_MAX || !failures.some((one) => isLost(one, this.#request))) throw failure;
    } else if (waitedMs < ELECTION.forMs && election.mayWait()) {
      if (round === 1) election.onWait();
    } else {
      election.onTimeout();
      throw failure;
    }

    // A caller's own time limit ends the wait with Docker's answer. That also keeps status from waiting any longer.
    await pausePoll(ELECTION.pauseMs, signal).catch((error: unknown) => {
      if (isBeltError(signal.reason)) throw error;
      if (leaderless !== undefined && waitedMs >= IN_VAIN_MS) election?.onTimeout();
      throw failure;
    });
  }
}

/** Returns Docker's answer. Rejects with its refusal, or with the last failure if no engine has answered in time. */
export const askEngines = (request: EngineRequest, target: Engines): Promise<unknown> =>
  new Exchange(request, target).run();

/** Docker's API for a step that follows a restart of an engine, or that must outlast one. */
export const awaitingEngine = (api: { engine(request: EngineRequest): Promise<unknown> }): { engine: Engine } => ({
  engine: (request) => api.engine({ ...request, awaitsEngine: true }),
});
