/** Tunnels to agents that this computer cannot reach directly: local ports that are forwarded, for example over SSH. */

export interface Detour {
  /** `host:port`. */
  readonly address: string;
  readonly close: () => void;
}

export class Detours {
  readonly #detours = new Map<string, Detour>();

  /** Returns the `host:port` of the tunnel to the machine's agent, if there is one. */
  addressTo(machine: string): string | undefined {
    return this.#detours.get(machine)?.address;
  }

  /** Routes calls to the machine's agent through `detour`, until {@link close} or the returned function is called. */
  open(machine: string, detour: Detour): () => void {
    this.#detours.get(machine)?.close();
    this.#detours.set(machine, detour);
    return () => {
      detour.close();
      this.#detours.delete(machine);
    };
  }

  close(): void {
    for (const detour of this.#detours.values()) detour.close();
    this.#detours.clear();
  }
}
