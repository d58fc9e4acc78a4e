/**
 * What the steps of one command share of their contact with the managers: connections, the survey and reads.
 *
 * An operation with `readsFirst` in its definition gets a `CommandLink`, by which its steps share one connection to
 * each manager, a recent survey, and answers.
 *
 * - A small request to a manager's engine or image store: `Swarm` relays it over that connection. Workers
 *   and streams get a connection of their own.
 * - Independent reads: `readAhead()` sends them together. The code that needs an answer repeats the read, and finds it.
 * - Reads that depend on each other: `read-together.ts` has the agent run them in order, each with the caller's rights.
 * - Waiting for Docker: `swarm.watch()` has the agent repeat such reads, and send each result.
 *
 * Answers are shared until the command's next change or `pausePoll()`, and for at most 10 s. Call `link.reads.end()`
 * before a change that bypasses the agents. Reading the data record discards older answers about nodes and tasks.
 * `test/e2e/round-trips.e2e.ts` prints each round trip of a command that exceeds its limit.
 */
import type { Survey } from '../../planning/swarm/survey.ts';
import { FRESH_MS, SharedConnections } from './shared-connections.ts';
import { SharedReads } from './shared-reads.ts';

export class CommandLink implements Disposable {
  readonly connections = new SharedConnections();
  readonly reads = new SharedReads();
  #survey: { readonly survey: Survey; readonly at: number } | null = null;
  #revocationsAt = Number.NEGATIVE_INFINITY;
  #generation = 0;
  #changes = 0;
  readonly #disposers: (() => void)[] = [];

  get knowsRevocations(): boolean {
    return performance.now() - this.#revocationsAt < FRESH_MS;
  }

  learnedRevocations(): void {
    this.#revocationsAt = performance.now();
  }

  /** A recent survey in which the leader and a quorum agreed. It only decides which managers are asked. */
  get survey(): Survey | null {
    return this.#survey !== null && performance.now() - this.#survey.at < FRESH_MS ? this.#survey.survey : null;
  }

  /** Call before a survey. The returned function shares its result, unless that may be outdated by then. */
  beginSurvey(): (survey: Survey) => void {
    const generation = this.#generation;
    const at = performance.now();
    return (survey) => {
      if (generation === this.#generation && this.#changes === 0) this.#survey = { survey, at };
    };
  }

  /** Discards the survey and all answers, and keeps the connections. */
  forgetObservations(): void {
    this.#generation += 1;
    this.#survey = null;
    this.reads.end();
  }

  get isChangingManagers(): boolean {
    return this.#changes > 0;
  }

  /**
   * Until the result is disposed, each step surveys the managers itself. For steps that change or restart them. With
   * `onlyAdds`, the current managers keep running, so their connections stay in use afterwards.
   */
  changingManagers({ onlyAdds = false } = {}): Disposable {
    this.#changes += 1;
    this.forgetObservations();
    return {
      [Symbol.dispose]: () => {
        this.#changes -= 1;
        if (onlyAdds) this.forgetObservations();
        else this.clear();
      },
    };
  }

  /** Call after roles or certificates may have changed. */
  clear(): void {
    this.forgetObservations();
    this.#revocationsAt = Number.NEGATIVE_INFINITY;
    this.connections.clear();
  }

  onDispose(dispose: () => void): void {
    this.#disposers.push(dispose);
  }

  [Symbol.dispose](): void {
    for (const dispose of this.#disposers.splice(0)) dispose();
    this.clear();
  }
}
