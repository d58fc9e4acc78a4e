/** The one decision between a private network and the mesh, for a new swarm and for one that grows. Pure. */
import { traitsOf, usesOwnServers } from '../../machines/driver-traits.ts';
import type { Machine } from '../../machines/machine.ts';
import { isPrivate, parseCidr } from '../../net/cidr.ts';
import { compressNames } from '../../range/compress.ts';
import { disconnectedPairs, type Peerings, type Place } from './place.ts';
import type { NetworkKind } from './refusals.ts';

/** The choice, and its reason as a phrase for the user. */
export interface KindChoice {
  readonly kind: NetworkKind;
  readonly why: string;
}

/** The fields of a machine that affect the choice. */
export type PlacedMachine = Pick<Place, 'name' | 'network' | 'hasEngine' | 'driver'> & {
  /** `ec2:eu-west-1/eu-west-1a`. */
  readonly datacenter: string;
  /** Whether its engine would use a public address without the mesh. */
  readonly isPublic?: boolean;
};

/** The settings `advertise_address` and `data_path_address`. */
export type AddressSelectors = Readonly<Record<'advertise' | 'dataPath', string | undefined>>;

const isPublicAddress = (address: string | null): boolean =>
  address !== null && parseCidr(address) !== null && !isPrivate(address) && !address.startsWith('127.');

/** Every other driver gives its machines a private network. An interface that the user names counts as private. */
function usesPublicAddress({ driver, privateIpv4, publicIpv4 }: Machine, selectors: AddressSelectors): boolean {
  const { advertise = 'private', dataPath = advertise } = selectors;
  const addressOf = (selector: string): string | null => {
    if (selector === 'private') return privateIpv4 ?? publicIpv4;
    return selector === 'public' ? publicIpv4 : selector;
  };
  return usesOwnServers(driver) && [advertise, dataPath].map(addressOf).some(isPublicAddress);
}

export function placedMachine(machine: Machine, hasEngine: boolean, selectors: AddressSelectors): PlacedMachine {
  const { name, network, driver, datacenter } = machine;
  return { name, network, driver, datacenter, hasEngine, isPublic: usesPublicAddress(machine, selectors) };
}

export interface SwarmNetwork {
  readonly configured: 'auto' | NetworkKind;
  /** Null if the swarm does not exist yet. */
  readonly current: NetworkKind | null;
  readonly nodes: readonly PlacedMachine[];
  readonly joiners: readonly PlacedMachine[];
  /** How many further engines join, whose addresses are not known yet. */
  readonly unknownJoiners?: number;
  readonly peerings: Peerings;
}

export interface NetworkDecision extends KindChoice {
  /** The running swarm must move to the mesh before the joiners enter it. */
  readonly migrates: boolean;
  /** The running swarm already sends unencrypted traffic over public addresses, although its settings do not ask for that. */
  readonly isExposed: boolean;
}

/** Why the traffic between these engines would cross the internet, or null. */
function whyPublic(places: readonly PlacedMachine[], unknown = 0): string | null {
  const engines = places.filter(({ hasEngine }) => hasEngine);
  const names = engines.flatMap(({ name, isPublic }) => (isPublic === true ? name : []));
  if (names.length === 0 || engines.length + unknown < 2) return null;
  return `${compressNames(names)} ${names.length === 1 ? 'has' : 'have'} no private address`;
}

/**
 * A running swarm keeps its kind of network, unless the joiners would start unencrypted traffic over public addresses. One
 * that already has such traffic keeps running as it is, because a migration restarts every task and requires every node.
 */
export function decideNetwork(swarm: SwarmNetwork): NetworkDecision {
  const { configured, current, nodes, joiners, unknownJoiners, peerings } = swarm;
  const unchanged = { migrates: false, isExposed: false };
  if (current === null) return { ...unchanged, ...chooseKind(configured, [...nodes, ...joiners], peerings) };

  const kept = { ...unchanged, kind: current, why: 'the swarm was created with it' };
  if (current === 'mesh' || configured === 'private') return kept;

  const exposed = whyPublic(nodes);
  if (exposed !== null) return { ...kept, why: exposed, isExposed: true };

  const why = whyPublic([...nodes, ...joiners], unknownJoiners);
  return why === null ? kept : { ...unchanged, kind: 'mesh', why, migrates: true };
}

/**
 * Resolves the configured network kind for a new swarm. `auto` is private if all engines can reach each other privately and a recreated
 * machine keeps its private address. Otherwise it is a mesh, because each Docker node has one address, which must be
 * reachable from all others and outlive the machine.
 */
export function chooseKind(
  configured: 'auto' | NetworkKind,
  places: readonly PlacedMachine[],
  peerings: Peerings,
): KindChoice {
  if (configured !== 'auto') return { kind: configured, why: `network: ${configured}` };
  const engines = places.filter(({ hasEngine }) => hasEngine);
  if (engines.length === 0) return { kind: 'private', why: 'no machine has an engine' };
  if (engines.length === 1 && engines[0]?.isPublic === true) return { kind: 'private', why: 'the swarm has one node' };
  const networkOf = ({ name, network }: PlacedMachine): string => network ?? `${name} (no private network)`;
  const [disconnected] = disconnectedPairs(engines, peerings);
  if (disconnected !== undefined)
    return {
      kind: 'mesh',
      why: `${disconnected.map(networkOf).join(' and ')} cannot reach each other by private address`,
    };
  const why = whyPublic(engines);
  if (why !== null) return { kind: 'mesh', why };
  const unstable = engines.find(({ driver }) => traitsOf(driver).addressScope === null);
  if (unstable !== undefined)
    return { kind: 'mesh', why: `${unstable.driver} assigns a new private address to a recreated machine` };
  // The kind is chosen once, and the swarm may outgrow its first network later.
  const limited = engines.find(({ driver }) => traitsOf(driver).networkLimit !== null)?.driver;
  if (limited !== undefined)
    return { kind: 'mesh', why: `a ${limited} network holds at most ${traitsOf(limited).networkLimit} machines` };
  const zoned = engines.filter(({ driver }) => traitsOf(driver).addressScope === 'zone');
  if (new Set(zoned.map(({ datacenter }) => datacenter)).size > 1)
    return {
      kind: 'mesh',
      why: `the machines span several zones, and ${zoned[0]?.driver} private addresses cannot move between zones`,
    };
  return { kind: 'private', why: 'all machines can reach each other by private address' };
}

/** `why` is the reason of a decision that is exposed. */
export const describeUnencrypted = (why: string): string =>
  `The traffic between containers crosses the internet unencrypted, because ${why}`;
