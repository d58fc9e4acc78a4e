/** Polls an order's servers on behalf of all waiters, with one list call at a time. */
import type { Server } from './responses.ts';
import type { OpenStackRegion } from './api.ts';
import { serversIn } from './cloud.ts';
import { orderTag } from './tags.ts';

/** The polling interval. A server is scheduled in about a second. */
const POLL_MS = 500;

export class ServerPoller {
  readonly #region: OpenStackRegion;
  readonly #tag: string;
  readonly #signal: AbortSignal;
  /** The names to request in the next list, or null for the whole order. */
  #names: Set<string> | null = new Set();
  #next: Promise<readonly Server[]> | undefined;
  #running: Promise<unknown> | undefined;

  constructor(region: OpenStackRegion, orderId: string, signal: AbortSignal) {
    this.#region = region;
    this.#tag = orderTag(orderId);
    this.#signal = signal;
  }

  /**
   * Returns the order's servers with this name, or all of them, from a list that starts after this call. The result may
   * include other servers. Throws `BeltError`.
   */
  poll(name?: string): Promise<readonly Server[]> {
    if (name === undefined) this.#names = null;
    else this.#names?.add(name);
    this.#next ??= this.#list();
    return this.#next;
  }

  async #list(): Promise<readonly Server[]> {
    await this.#running?.catch(() => undefined);
    await this.#region.ports.pace.sleep(POLL_MS, this.#signal);
    const names = this.#names === null ? undefined : [...this.#names];
    this.#names = new Set();
    this.#running = this.#next;
    this.#next = undefined;
    return serversIn(this.#region, this.#tag, this.#signal, { names });
  }
}
