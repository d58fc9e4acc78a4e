/**
 * Passes connections to managers from one step of a command to the next. Each step opens its own `Swarm`, and would
 * otherwise spend three round trips on the handshake and the list of revoked certificates.
 */
import type { CallClient } from '../../swarm-agent/rpc/client.ts';

/** How long a connection is kept, and how long the revoked certificates count as current, ms. */
const FRESH_MS = 2_000;

export class IdleConnections<P extends { readonly client: CallClient }> implements Disposable {
  readonly #idle = new Map<string, { readonly peer: P; readonly timer: NodeJS.Timeout }>();
  #generation = 0;
  #revocationsAt = Number.NEGATIVE_INFINITY;

  /** Changes whenever the managers may have changed. */
  get generation(): number {
    return this.#generation;
  }

  get knowsRevocations(): boolean {
    return performance.now() - this.#revocationsAt < FRESH_MS;
  }

  learnedRevocations(): void {
    this.#revocationsAt = performance.now();
  }

  /** Takes over a connection that was obtained in `generation`. Closes it if that is over. */
  put(key: string, peer: P, generation: number): void {
    if (generation !== this.#generation || this.#idle.has(key)) {
      peer.client.close();
      return;
    }
    this.#idle.set(key, { peer, timer: setTimeout(() => peer.client.close(), FRESH_MS) });
    peer.client.onClose(() => this.#idle.get(key)?.peer === peer && this.take(key));
  }

  /** The caller owns the connection. */
  take(key: string): P | undefined {
    const idle = this.#idle.get(key);
    this.#idle.delete(key);
    clearTimeout(idle?.timer);
    return idle?.peer;
  }

  /** Closes the idle connections, and refuses those that are still in use, because roles may have changed. */
  clear(): void {
    this.#generation += 1;
    this.#revocationsAt = Number.NEGATIVE_INFINITY;
    for (const key of [...this.#idle.keys()]) this.take(key)?.client.close();
  }

  [Symbol.dispose](): void {
    this.clear();
  }
}
