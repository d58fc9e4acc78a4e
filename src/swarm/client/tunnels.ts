/** Tunnels to agents that this computer cannot reach directly: local ports that are forwarded, for example over SSH. */

export interface Tunnel {
  /** `host:port`. */
  readonly address: string;
  readonly close: () => void;
}

export class Tunnels {
  readonly #tunnels = new Map<string, Tunnel>();

  /** Returns the `host:port` of the tunnel to the machine's agent, if there is one. */
  addressTo(machine: string): string | undefined {
    return this.#tunnels.get(machine)?.address;
  }

  /** Routes calls to the machine's agent through `tunnel`, until {@link close} or the returned function is called. */
  open(machine: string, tunnel: Tunnel): () => void {
    this.#tunnels.get(machine)?.close();
    this.#tunnels.set(machine, tunnel);
    return () => {
      tunnel.close();
      this.#tunnels.delete(machine);
    };
  }

  close(): void {
    for (const tunnel of this.#tunnels.values()) tunnel.close();
    this.#tunnels.clear();
  }
}
