/** Chooses between a private network and a mesh. The choice is made once, when the swarm is created. */
import { traitsOf } from '../../machines/driver-traits.ts';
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
};

/**
 * Resolves the configured network kind. `auto` is private if all engines can reach each other privately and a recreated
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
  const networkOf = ({ name, network }: PlacedMachine): string => network ?? `${name} (no private network)`;
  const [disconnected] = disconnectedPairs(engines, peerings);
  if (disconnected !== undefined)
    return {
      kind: 'mesh',
      why: `${disconnected.map(networkOf).join(' and ')} cannot reach each other by private address`,
    };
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
