/** The observations that a manager sends by itself, for a command that would otherwise poll across the network. */
import type { Observation } from './relay-client.ts';

/** Calls `onObservation` for each observation. Resolves when the stream ends or `signal` aborts. */
export type Subscribe = (onObservation: (observation: Observation) => void, signal: AbortSignal) => Promise<void>;

export class ObservationFeed implements Disposable {
  readonly #subscribe: Subscribe;
  #subscription: AbortController | null = null;
  #unread: Observation | null = null;
  #wake: (() => void) | null = null;

  constructor(subscribe: Subscribe) {
    this.#subscribe = subscribe;
  }

  /** Whether the manager is sending. Otherwise the caller paces itself. */
  get isLive(): boolean {
    return this.#subscription !== null;
  }

  /** The newest observation that has not been returned yet. Null if the manager sends none, or `signal` aborts. */
  async next(signal: AbortSignal): Promise<Observation | null> {
    if (this.#unread === null && !signal.aborted) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const wake = (): void => resolve();
      this.#wake = wake;
      signal.addEventListener('abort', wake);
      this.start();
      await promise;
      signal.removeEventListener('abort', wake);
    }

    const observation = this.#unread;
    this.#unread = null;
    return observation;
  }

  /** Subscribes, unless the manager is sending already. */
  start(): void {
    if (this.#subscription !== null) return;

    const subscription = new AbortController();
    const receive = (observation: Observation): void => {
      this.#unread = observation;
      this.#wake?.();
    };
    const end = (): void => {
      this.#subscription = null;
      this.#wake?.();
    };
    this.#subscription = subscription;
    this.#subscribe(receive, subscription.signal).then(end, end);
  }

  [Symbol.dispose](): void {
    this.#subscription?.abort();
  }
}
