/** Tunnels to agents that this computer cannot reach directly: local ports that are forwarded, for example over SSH. */

export interface Detour {
  /** `host:port`. */
  readonly address: string;
  readonly close: () => void;
}

export class Detours {
  readonly #ways = new Map<string, Detour>();

  /** Returns the `host:port` of the tunnel to the machine's agent, if there is one. */
  addressTo(machine: string): string | undefined {
    return this.#ways.get(machine)?.address;
  }

  /** Routes calls to the machine's agent through `way`, until {@link close} or the returned function is called. */
  open(machine: string, way: Detour): () => void {
    this.#ways.get(machine)?.close();
    this.#ways.set(machine, way);
    return () => {
      way.close();
      this.#ways.delete(machine);
    };
  }

  close(): void {
    for (const way of this.#ways.values()) way.close();
    this.#ways.clear();
  }
}
