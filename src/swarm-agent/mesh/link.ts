/** The operations on a machine's mesh interface. `wireguard.ts` implements them, and tests use a recording fake. */

/** A WireGuard peer. */
export interface MeshPeer {
  readonly address: string;
  /** WireGuard's public key, base64. */
  readonly key: string;
  /** `host:port`. Null if the peer must initiate the connection. */
  readonly endpoint: string | null;
  /** Whether to send keepalives that hold a NAT mapping open. */
  readonly keepsAlive: boolean;
}

/** The complete configuration of the interface. */
export interface MeshSetup {
  readonly address: string;
  /** The mesh subnet, such as `100.71.0.0/16`. */
  readonly subnet: string;
  readonly peers: Iterable<MeshPeer> & { readonly size: number };
  /** Whether Docker's ports are also open on other interfaces, which some engines use during a migration. */
  readonly isOpen: boolean;
}

/** All methods except `address` and `mtu` reject with `BeltError('failed')` and the failed program's message. */
export interface MeshLink {
  /** Returns this machine's public key. Generates the key pair locally if none exists. */
  key(): Promise<string>;
  /** Discards the key, so that {@link key} generates a new one. The interface is unchanged until the next `set`. */
  dropKey(): Promise<void>;
  /** Returns the last configured node address, which persists across restarts. Null if none was set. */
  address(): string | null;
  /** Returns the interface's MTU in bytes. Null until an address is set. */
  mtu(): number | null;
  /** Configures the interface, and saves the configuration that brings it up at boot. */
  set(setup: MeshSetup): Promise<void>;
  /** Restores a missing address, firewall rules and, if asked, peers (costly). Returns whether any was missing. */
  repair(peers: boolean): Promise<boolean>;
  /** Removes the address, peers and key when the machine is no longer a node. */
  clear(): Promise<void>;
}
