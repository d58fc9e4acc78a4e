/** Chooses the address at which to connect to a manager. */
import { joinHostPort, requireHostPort } from '../../net/addresses.ts';
import { isAmong } from '../../net/network-names.ts';
import type { MovedManager } from './network-calls.ts';
import type { ManagerAddress } from '../../schemas/shapes.ts';

/** A member's private address, and the network in which that address is valid. */
export type PrivateEndpoint = NonNullable<ManagerAddress['near']>;

/** A node's network location. `address` is the `host:port` that is reachable from any network. */
interface Place {
  readonly address: string;
  readonly network: string | null;
  readonly privateIpv4: string | null;
}

/** Returns a node's private endpoint, on the same port as its general address. Null if it has none. */
export function privateEndpointOf({ address, network, privateIpv4 }: Place): PrivateEndpoint | null {
  return network === null || privateIpv4 === null
    ? null
    : { network, address: joinHostPort(privateIpv4, requireHostPort(address).port) };
}

/** The `host:port` to dial: private in a shared network, whose rules block public addresses, else the general one. */
export function dialAddress(networks: readonly string[], manager: Pick<ManagerAddress, 'address' | 'near'>): string {
  const { address, near } = manager;
  return near != null && isAmong(near.network, networks) ? near.address : address;
}

/**
 * Sorts the managers named by address first, in order. `own` excludes the caller, by both address and networks, because
 * private addresses repeat across networks.
 */
export function namedFirst(
  known: readonly ManagerAddress[],
  hints: readonly string[],
  own: { readonly address: string; readonly networks: readonly string[] },
): ManagerAddress[] {
  const named = hints.filter((address) => address !== own.address);
  const isAt = (manager: ManagerAddress, dialed: string): boolean =>
    manager.address === dialed || dialAddress(own.networks, manager) === dialed;
  const first = named.map(
    (address) => known.find((one) => isAt(one, address)) ?? { id: '', name: address, address, near: null },
  );
  return [...first, ...known.filter((one) => !named.some((address) => isAt(one, address)))];
}

/** The `host:port` to dial for manager `id`. `node` is its record, since a learner is not yet among the managers. */
export function memberAddress(
  networks: readonly string[],
  managers: readonly MovedManager[],
  { id, address }: { readonly id: string; readonly address: string },
  node: Place | undefined,
): string {
  const known = managers.find((one) => one.id === id && (one.address === address || one.was === address));
  const near = node === undefined ? null : privateEndpointOf({ ...node, address });
  return dialAddress(networks, known ?? { address, near });
}
