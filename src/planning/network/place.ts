/** The network location of machines, for planning routes. */
import type { Machine } from '../../machines/machine.ts';
import { isAmong } from '../../net/network-names.ts';
import { AGENT_PORT, agentPortOf } from '../../net/ports.ts';

/** `machine` means that it is not a node yet. */
export type PlaceRole = 'manager' | 'worker' | 'machine';

/** A machine, with the fields that determine how others reach it. */
export interface Place {
  readonly name: string;
  readonly driver: string;
  readonly region: string;
  readonly role: PlaceRole;
  /** The machine's private network, such as `ec2:vpc-…`. Null if it has none. */
  readonly network: string | null;
  readonly privateIpv4: string | null;
  readonly publicIpv4: string | null;
  /** The DNS name or IPv6 address of a host that has no public IPv4 address. */
  readonly hostName: string | null;
  /** Whether the machine runs Docker Engine, which requires ports of its own. */
  readonly hasEngine: boolean;
  /** Set if the agent does not listen on its usual port. */
  readonly agentPort?: number;
}

/** Returns a machine's location. `engine` is whether it has, or will have, Docker Engine. */
export function placeOf(machine: Machine, role: PlaceRole, engine: boolean): Place {
  const { name, driver, region, network, privateIpv4, publicIpv4 } = machine;
  return {
    name,
    driver,
    region,
    role,
    network,
    privateIpv4,
    publicIpv4,
    hostName: machine.hostName ?? null,
    hasEngine: engine,
    ...(agentPortOf(machine) === AGENT_PORT ? {} : { agentPort: agentPortOf(machine) }),
  };
}

/**
 * Sets of networks that reach each other by private address (peered, routed or one VPN). A trailing `*` in a name is a
 * wildcard.
 */
export type Peerings = readonly (readonly string[])[];

/** Whether a packet from a private address of one network reaches a private address of the other. */
export function areConnected(a: string | null, b: string | null, peerings: Peerings): boolean {
  if (a === null || b === null) return false;
  return a === b || peerings.some((set) => isAmong(a, set) && isAmong(b, set));
}

/** Returns the configured peers of a network, including those that have no machines yet. */
export function peersOf(network: string, peerings: Peerings): string[] {
  const names = peerings.filter((set) => isAmong(network, set)).flat();
  return [...new Set(names)].filter((name) => name !== network);
}

/**
 * Groups machines by network, in input order. A machine without a network is a group of its own. Networks share a group
 * only if every pair is peered, because peering is not transitive.
 */
export function groupByNetwork<P extends Pick<Place, 'network'>>(places: readonly P[], peerings: Peerings): P[][] {
  const groups: P[][] = [];
  const known = new Map<string, P[]>();
  for (const place of places) {
    const { network } = place;
    const isConnectedTo = (group: readonly P[]): boolean =>
      group.every((one) => areConnected(one.network, network, peerings));
    const existing = network === null ? undefined : (known.get(network) ?? groups.find(isConnectedTo));
    const group = existing ?? [];
    if (existing === undefined) groups.push(group);
    group.push(place);
    if (network !== null) known.set(network, group);
  }
  return groups;
}

/** Returns pairs that cannot reach each other by private address: one for each group after the first. */
export function disconnectedPairs<P extends Pick<Place, 'network'>>(
  places: readonly P[],
  peerings: Peerings,
): [P, P][] {
  const [first = [], ...others] = groupByNetwork(places, peerings);
  return others.flatMap(([other]) => {
    const one = first.find(({ network }) => !areConnected(network, other?.network ?? null, peerings));
    return one === undefined || other === undefined ? [] : [[one, other]];
  });
}
