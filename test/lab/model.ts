/**
 * The lab's data model: private cloud networks and their hosts. It is independent of belt, its network plan and the
 * cloud APIs. `fabric.ts` implements it.
 */

/** A private network in a cloud region or behind an office router. */
export interface Network {
  /** Unique in the lab: `ec2/eu-west-1`. */
  readonly name: string;
  /** The private CIDR block. Networks may overlap. */
  readonly block: string;
  /** The internal MTU in bytes. The external MTU is 1500. */
  readonly mtu: number;
  /**
   * The NAT address for hosts without a public address, which accepts no inbound connections. If null, their outbound
   * packets are dropped.
   */
  readonly sharedAddress: string | null;
  /**
   * An internal web proxy, the only egress of an isolated network. Its source address is `sharedAddress` if set,
   * otherwise `publicAddress`.
   */
  readonly proxy: { readonly address: string; readonly port: number; readonly publicAddress: string } | null;
}

/** An inbound firewall rule. The first match wins, and unmatched packets are silently dropped. */
export interface Entry {
  readonly verdict: 'accept' | 'drop';
  /** `any` is every protocol. */
  readonly protocol: 'tcp' | 'udp' | 'icmp' | 'esp' | 'any';
  /** The TCP or UDP port range, or null for all ports. */
  readonly ports: { readonly first: number; readonly last: number } | null;
  /** The packet's source on arrival, as a CIDR block or an address. A leading `!` negates it. */
  readonly from: string;
}

/** A host's addresses and firewall rules. */
export interface Wiring {
  /** Unique in the lab. */
  readonly name: string;
  readonly network: string;
  readonly privateIpv4: string;
  readonly publicIpv4: string | null;
  /** Whether the public address is on a host interface. Otherwise it uses 1:1 NAT. */
  readonly publicOnInterface: boolean;
  readonly inboundRules: readonly Entry[];
}

/** All public addresses come from one block that is reserved for documentation. */
export const PUBLIC_BLOCK = '198.51.100.0/24';
/** The operator's address, which belongs to the host that runs the lab. */
export const OPERATOR = '198.51.100.254';
/** A third party on the internet. */
export const OUTSIDER = '198.51.100.253';

/** The source address of a network's DNS resolver, from a pool of eight. */
export const resolverOf = (network: number): string => `198.51.100.${1 + (network % 8)}`;

/** Allocates public addresses in rotation, so that a released address is not reused soon. */
export class PublicAddresses {
  #next = 0;
  readonly #taken = new Set<string>();

  /** Returns a free address. Throws if all 240 are in use. */
  take(): string {
    for (let tried = 0; tried < 240; tried += 1) {
      const address = `198.51.100.${10 + this.#next}`;
      this.#next = (this.#next + 1) % 240;
      if (this.#taken.has(address)) continue;
      this.#taken.add(address);
      return address;
    }
    throw new Error('the lab has no public address left');
  }

  release(address: string): void {
    this.#taken.delete(address);
  }
}
