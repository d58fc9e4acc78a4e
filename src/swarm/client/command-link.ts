/** What the steps of one command share of their contact with the managers: connections, the survey and reads. */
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

  /** Until the result is disposed, each step surveys the managers itself. For steps that change or restart them. */
  changingManagers(): Disposable {
    this.#changes += 1;
    this.forgetObservations();
    return {
      [Symbol.dispose]: () => {
        this.#changes -= 1;
        this.clear();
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
