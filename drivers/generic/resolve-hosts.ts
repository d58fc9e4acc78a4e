/** Parses and resolves configured hosts: IPv4 or IPv6 addresses, locally resolvable names, and ranges. */
import { lookup } from 'node:dns/promises';

import { fanOut } from '../../src/concurrency/fan-out.ts';
import { formatAddress, isIpv4, parseAddress, splitHostPort } from '../../src/net/addresses.ts';
import { AGENT_PORT } from '../../src/net/ports.ts';
import type { WayTo } from '../../src/provision/driver.ts';

/** The address used to connect to a host. A host without an IPv4 address uses `hostName`. */
export interface HostAddress {
  readonly publicIpv4: string | null;
  /** An IPv6 address. */
  readonly hostName: string | undefined;
}

/** The DNS timeout. A host whose name does not resolve is treated as unreachable. */
const LOOKUP_MS = 5_000;

/** Resolves a name through DNS and the local hosts file. Returns null if it is not found. */
export async function findHost(address: string): Promise<HostAddress | null> {
  if (isIpv4(address)) return { publicIpv4: address, hostName: undefined };
  if (parseAddress(address) !== null) return { publicIpv4: null, hostName: address };
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<null>((resolve) => (timer = setTimeout(resolve, LOOKUP_MS, null)));
  const found = await Promise.race([lookup(address, { all: true }).catch(() => null), timeout]);
  clearTimeout(timer);
  const ipv4 = found?.find(({ family }) => family === 4)?.address;
  if (ipv4 !== undefined) return { publicIpv4: ipv4, hostName: undefined };
  const other = found?.[0]?.address;
  return other === undefined ? null : { publicIpv4: null, hostName: other };
}

/** A conflict between a host and a machine with the same address. */
interface AddressConflict {
  /** Both are one host, listed by its name and by its address. */
  readonly isSame: boolean;
  readonly reason: string;
  readonly hint: string;
}

/** Hosts by their address. An agent's ports are the same on every host, so one address leads to one machine. */
export class HostsByAddress {
  readonly #ids = new Map<string, string>();
  readonly #routeTo: WayTo;

  constructor(routeTo: WayTo) {
    this.#routeTo = routeTo;
  }

  /** Registers the hosts that are already machines, by id. */
  async register(machines: ReadonlyMap<string, { readonly name: string }>, limit: number): Promise<void> {
    for await (const _ of fanOut(machines, limit, async ([id, { name }]) => [await this.conflictOf(id, name)]));
  }

  /**
   * Returns null if no other host is registered at this address. Names behind a bastion cannot be resolved here, so
   * they are compared literally. `machine` is the host's current or future machine name.
   */
  async conflictOf(id: string, machine: string): Promise<AddressConflict | null> {
    const { host = '', port } = splitHostPort(id) ?? {};
    const found = (await this.#routeTo(machine)) === null ? await findHost(host) : null;
    const address = parseAddress(found?.publicIpv4 ?? found?.hostName ?? host);
    const at = address === null ? host : formatAddress(address);
    const first = this.#ids.get(at) ?? id;
    this.#ids.set(at, first);
    if (first === id) return null;
    if (splitHostPort(first)?.port === port)
      return {
        isSame: true,
        reason: `${id} is the same host as ${first}, which is already a machine`,
        hint: 'List the host only once in generic.hosts.',
      };
    return {
      isSame: false,
      reason: `${id} has the same address as ${first}, but port ${AGENT_PORT} can only reach one host`,
      hint: 'List hosts behind the same router by their private addresses, and set ssh_proxy to reach them.',
    };
  }
}
